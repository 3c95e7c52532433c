penumbra_sim_library(store penumbra_base penumbra_cql Boost::json)
