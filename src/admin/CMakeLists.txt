penumbra_module(admin COLD
  USES base runtime http config metrics cql routing cluster journal sync schema proxy control
  FOLDERS routes documents handlers .
  LIBS fmt::fmt Boost::json OpenSSL::Crypto Threads::Threads)

# The dashboard: web/bundle builds it, and tools/embed makes it a source of this module (pages.h).
find_program(PENUMBRA_ESBUILD esbuild REQUIRED)
find_program(PENUMBRA_NPM npm REQUIRED)
set(web ${CMAKE_SOURCE_DIR}/web)
set(bundled ${CMAKE_BINARY_DIR}/web)
file(GLOB_RECURSE web_sources CONFIGURE_DEPENDS ${web}/src/*.ts ${web}/src/*.tsx ${web}/src/*.css)
list(FILTER web_sources EXCLUDE REGEX "\\.d\\.ts$")  # generated, and only for the type check
add_custom_command(OUTPUT ${bundled}/app.js ${bundled}/app.css ${bundled}/third-party-notices.txt
  COMMAND ${web}/bundle ${bundled}
  DEPENDS ${web_sources} ${web}/bundle ${web}/package-lock.json ${web}/tsconfig.json VERBATIM)
set(openapi ${CMAKE_CURRENT_SOURCE_DIR}/openapi.json)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/pages.cc)
add_custom_command(OUTPUT ${embedded}
  COMMAND python3 ${CMAKE_SOURCE_DIR}/tools/embed ${embedded}
    /=${web}/index.html /app.css=${bundled}/app.css /icon.svg=${web}/icon.svg /app.js=${bundled}/app.js
    /v1/openapi.json=${openapi}
  DEPENDS ${bundled}/app.js ${bundled}/app.css ${web}/index.html ${web}/icon.svg ${openapi}
    ${CMAKE_SOURCE_DIR}/tools/embed VERBATIM)
target_sources(penumbra_admin PRIVATE ${embedded})
set_source_files_properties(${embedded} PROPERTIES COMPILE_OPTIONS -Wno-overlength-strings)
