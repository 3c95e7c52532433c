"""Runs the program sim_round for tests/sim/run."""
