# `cmake --install`, the Debian package and the archive: program, settings, systemd unit, alert rules and documentation.
include(GNUInstallDirs)

set(staged ${CMAKE_BINARY_DIR}/package)
configure_file(deploy/package/penumbra.service.in ${staged}/penumbra.service @ONLY)
file(WRITE ${staged}/conffiles "/etc/penumbra/penumbra.yaml\n")

install(TARGETS penumbra RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES ${staged}/penumbra.service DESTINATION lib/systemd/system)
install(FILES deploy/package/tmpfiles.conf DESTINATION lib/tmpfiles.d RENAME penumbra.conf)
install(FILES deploy/helm/penumbra/files/rules.yaml DESTINATION ${CMAKE_INSTALL_DATADIR}/penumbra RENAME prometheus-rules.yaml)
install(FILES deploy/helm/penumbra/files/dashboard.json DESTINATION ${CMAKE_INSTALL_DATADIR}/penumbra RENAME grafana-dashboard.json)
install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright)
install(FILES ${CMAKE_BINARY_DIR}/web/third-party-notices.txt DESTINATION ${CMAKE_INSTALL_DOCDIR})
add_custom_target(penumbra_docs ALL VERBATIM COMMENT "Documentation"
  COMMAND ${CMAKE_COMMAND} -E rm -rf ${staged}/doc
  COMMAND python3 ${CMAKE_SOURCE_DIR}/tools/package-docs ${staged}/doc)
install(DIRECTORY ${staged}/doc/ DESTINATION ${CMAKE_INSTALL_DOCDIR})
# The version with its commit, the manual and completion come from the program itself.
foreach(page "--version:VERSION" "man:penumbra.1" "completion bash:penumbra.bash" "completion zsh:_penumbra" "completion fish:penumbra.fish")
  string(REPLACE ":" ";" page ${page})
  list(GET page 0 verb)
  list(GET page 1 file)
  separate_arguments(verb)
  add_custom_command(OUTPUT ${staged}/${file} DEPENDS penumbra VERBATIM COMMENT "${file}"
    COMMAND sh -c "\"$@\" >\"$0\"" ${staged}/${file} ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:penumbra> ${verb})
  list(APPEND told ${staged}/${file})
endforeach()
add_custom_command(OUTPUT ${staged}/penumbra.1.gz DEPENDS ${staged}/penumbra.1 VERBATIM
  COMMAND gzip --best --no-name --keep --force ${staged}/penumbra.1)
add_custom_target(penumbra_manual ALL DEPENDS ${told} ${staged}/penumbra.1.gz)
install(FILES ${staged}/VERSION DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES ${staged}/penumbra.1.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${staged}/penumbra.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME penumbra)
install(FILES ${staged}/_penumbra DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
install(FILES ${staged}/penumbra.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
# Settings that somebody has edited are left as they are.
install(CODE "
  set(settings ${CMAKE_INSTALL_FULL_SYSCONFDIR}/penumbra)
  if(NOT EXISTS \"\$ENV{DESTDIR}\${settings}/penumbra.yaml\")
    file(INSTALL DESTINATION \"\${settings}\" TYPE FILE FILES \"${CMAKE_SOURCE_DIR}/deploy/package/penumbra.yaml\")
  endif()")

if(NOT PENUMBRA_STATIC)
  return()
endif()

# What is linked or compiled in: a list with versions (CycloneDX), and the licence texts.
set(sbom ${staged}/sbom.cdx.json)
set(licences ${staged}/third-party-licences.txt)
set(parts ${PENUMBRA_ARCHIVES})
foreach(header boost/version.hpp CLI/CLI.hpp fmt/format.h spdlog/spdlog.h)
  find_file(PENUMBRA_HEADER_${header} ${header} REQUIRED)
  list(APPEND parts ${PENUMBRA_HEADER_${header}})
endforeach()
add_custom_command(OUTPUT ${sbom} ${licences} DEPENDS penumbra tools/sbom web/package-lock.json VERBATIM COMMENT "List of dependencies"
  COMMAND python3 ${CMAKE_SOURCE_DIR}/tools/sbom ${parts} --version ${PROJECT_VERSION} --gcc ${CMAKE_CXX_COMPILER_VERSION}
    --out ${sbom} --licences ${licences})
add_custom_target(penumbra_sbom ALL DEPENDS ${sbom})
install(FILES ${sbom} ${licences} DESTINATION ${CMAKE_INSTALL_DOCDIR})

if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE amd64)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
  set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE arm64)
else()
  message(FATAL_ERROR "Packages are made for x86_64 and aarch64, not for ${CMAKE_SYSTEM_PROCESSOR}. Build the target penumbra instead.")
endif()
set(CPACK_GENERATOR DEB TGZ)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_SOURCE_DIR}/cmake/archive.cmake)
set(CPACK_PACKAGE_FILE_NAME penumbra-${PROJECT_VERSION}-linux-${CPACK_DEBIAN_PACKAGE_ARCHITECTURE})
set(CPACK_PACKAGE_NAME penumbra)
set(CPACK_PACKAGE_VENDOR "Penumbra")
set(CPACK_PACKAGE_CONTACT "The Penumbra authors <penumbra@localhost>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Moves tenants between two CQL clusters while their applications run")
set(CPACK_PENUMBRA_VERSION_FILE ${staged}/VERSION)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "passwd")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "ca-certificates")  # for an HTTPS rollout-webhook
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${staged}/conffiles ${CMAKE_SOURCE_DIR}/deploy/package/postinst
  ${CMAKE_SOURCE_DIR}/deploy/package/prerm ${CMAKE_SOURCE_DIR}/deploy/package/postrm)
set(CPACK_STRIP_FILES ON)
# /etc is not below the prefix.
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX ${CMAKE_INSTALL_PREFIX})
include(CPack)
