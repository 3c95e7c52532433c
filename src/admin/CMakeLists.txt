penumbra_module(admin
  USES base runtime http config metrics cql routing cluster journal sync schema proxy control
  FOLDERS routes documents handlers .
  LIBS fmt::fmt Boost::json OpenSSL::Crypto Threads::Threads)

# The dashboard: one script out of web/src, and all of it as a source of this module (pages.h).
find_program(PENUMBRA_ESBUILD esbuild REQUIRED)
set(web ${CMAKE_SOURCE_DIR}/web)
file(GLOB_RECURSE scripts CONFIGURE_DEPENDS ${web}/src/*.ts)
set(script ${CMAKE_CURRENT_BINARY_DIR}/app.js)
add_custom_command(OUTPUT ${script}
  COMMAND ${PENUMBRA_ESBUILD} ${web}/src/main.ts --bundle --format=esm --target=es2022 --log-level=warning --outfile=${script}
  DEPENDS ${scripts} VERBATIM)
set(openapi ${CMAKE_CURRENT_SOURCE_DIR}/openapi.json)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/pages.cc)
add_custom_command(OUTPUT ${embedded}
  COMMAND python3 ${CMAKE_SOURCE_DIR}/tools/embed ${embedded}
    /=${web}/index.html /app.css=${web}/app.css /icon.svg=${web}/icon.svg /app.js=${script}
    /v1/openapi.json=${openapi}
  DEPENDS ${script} ${web}/index.html ${web}/app.css ${web}/icon.svg ${openapi} ${CMAKE_SOURCE_DIR}/tools/embed VERBATIM)
target_sources(penumbra_admin PRIVATE ${embedded})
