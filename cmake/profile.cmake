# The two stages of the profile-guided build, which tools/build runs for the package. They apply to the modules of the
# data path alone, because the training load reaches no others.
set(data_path cql_protocol cql_types runtime metrics routing cluster journal proxy)
list(TRANSFORM data_path PREPEND penumbra_)

# A profile identifies a function by the path of its header. ccache makes that path relative in the first stage, but
# not in the second, where it does not know -fprofile-partial-training and runs the command unchanged.
set_target_properties(${data_path} PROPERTIES CXX_COMPILER_LAUNCHER "")
# The shared precompiled header does not have the options below.
set_target_properties(${data_path} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)

if(PENUMBRA_PROFILE STREQUAL "generate")
  foreach(library ${data_path})
    target_compile_options(${library} PRIVATE -fprofile-generate)
    target_link_options(${library} INTERFACE -fprofile-generate)
  endforeach()
elseif(PENUMBRA_PROFILE STREQUAL "use")
  foreach(library ${data_path})
    # Threads share the counters without a lock. Code that the training did not run stays optimized for speed.
    target_compile_options(${library} PRIVATE -fprofile-use -fprofile-correction -fprofile-partial-training
      -Wno-missing-profile)
  endforeach()
  set_target_properties(${data_path} penumbra PROPERTIES INTERPROCEDURAL_OPTIMIZATION ON)
else()
  message(FATAL_ERROR "PENUMBRA_PROFILE is '${PENUMBRA_PROFILE}'; it must be generate, use or empty")
endif()
