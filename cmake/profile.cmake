# The two stages of the profile-guided build, which tools/build runs for the package. They apply to the modules of the
# data path alone, because the training load reaches no others. Those are compiled as the kind `trained`.
set(PENUMBRA_DATA_PATH cql_protocol cql_types runtime metrics routing cluster journal proxy)

if(PENUMBRA_PROFILE STREQUAL "generate")
  set(PENUMBRA_OPTIONS_trained -fprofile-generate)
  target_link_options(penumbra_options INTERFACE -fprofile-generate)
elseif(PENUMBRA_PROFILE STREQUAL "use")
  # Threads share the counters without a lock. Code that the training did not run stays optimized for speed.
  set(PENUMBRA_OPTIONS_trained -fprofile-use -fprofile-correction -fprofile-partial-training -Wno-missing-profile)
  set(PENUMBRA_LTO ON)
else()
  message(FATAL_ERROR "PENUMBRA_PROFILE is '${PENUMBRA_PROFILE}'; it must be generate, use or empty")
endif()
