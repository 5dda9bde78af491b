# What the exporter may read with its token, or with the workload identity of its job:
# nomad acl policy apply -namespace default -job nomad-exporter nomad-exporter policy.hcl
# Discovery sends this token to every client. Do not add read-job here: see jobs-policy.hcl.
agent { policy = "read" }
node  { policy = "read" }

namespace "*" {
  capabilities = ["list-jobs", "read-job-scaling"]
}
