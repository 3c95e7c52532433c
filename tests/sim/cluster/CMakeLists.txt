penumbra_sim_library(cluster sim_store penumbra_runtime crypt)

# The program has the library's usual name, so its target needs another.
add_executable(sim_cluster_program main.cc)
set_target_properties(sim_cluster_program PROPERTIES OUTPUT_NAME sim_cluster)
target_link_libraries(sim_cluster_program PRIVATE sim_cluster)
