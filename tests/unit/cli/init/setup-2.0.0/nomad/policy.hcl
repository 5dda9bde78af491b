# What the exporter may read about agents and nodes. For a token:
# nomad acl policy apply nomad-exporter policy.hcl
# For the workload identity of the exporter's Nomad job:
# nomad acl policy apply -namespace default -job nomad-exporter nomad-exporter-nodes policy.hcl
# Every monitored client receives this token, so add no capability for jobs here: see jobs-policy.hcl.
agent { policy = "read" }
node  { policy = "read" }
