# CPack reads this once for each generator. The archive has bin/, etc/, lib/ and share/ in one top folder.
if(CPACK_GENERATOR STREQUAL "TGZ")
  set(CPACK_INSTALL_PREFIX /)
endif()

# The commit is known only after the build.
file(STRINGS ${CPACK_PENUMBRA_VERSION_FILE} built)
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION
  "A transparent proxy sends each tenant's writes to both clusters; a copier, a verifier and a workflow take the
tenant across, and back if need be.

This is ${built}.")
