"""Random faults of the network between real Nomad servers, in which real writes are the truth."""
