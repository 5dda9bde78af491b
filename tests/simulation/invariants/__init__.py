"""What must hold in every history, each compared with the truth of the simulator."""
