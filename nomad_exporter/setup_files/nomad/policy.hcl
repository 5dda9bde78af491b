# What the exporter may read. For a token:
# nomad acl policy apply nomad-exporter policy.hcl
# For the workload identity of the exporter's Nomad job:
# nomad acl policy apply -namespace default -job nomad-exporter nomad-exporter policy.hcl
# Discovery sends this token to every client. Do not add read-job here: see jobs-policy.hcl.
agent { policy = "read" }
node  { policy = "read" }

namespace "*" {
  capabilities = ["list-jobs", "read-job-scaling"]
}
