# A configuration file with several agents: nomad-exporter --config.file examples/fleet.yml
#
# The keys are those of the flags: poll.health_interval is --poll.health-interval. Relative paths start at the directory
# of this file. SIGHUP reloads the file. If the file has an error, the exporter logs the error and keeps the previous
# configuration.

# Settings of all agents. A setting of a single agent takes precedence.
defaults:
  # File with the ACL token; it needs deploy/nomad/policy.hcl. A changed file is read again.
  token_file: secrets/nomad-token
  # File with the token for jobs; it needs deploy/nomad/jobs-policy.hcl.
  # Only servers receive it, unless you set poll.nomad_checks.
  jobs_token_file: secrets/nomad-jobs-token
  # CA certificates to verify the agents' certificates, for https addresses.
  ca_file: tls/nomad-agent-ca.pem
  # Client certificate, required if the agents set verify_https_client. Made by: nomad tls cert create -cli
  cert_file: tls/global-cli-nomad.pem
  key_file: tls/global-cli-nomad-key.pem
  # Expected name in the agents' certificates, required if the certificates do not include the addresses.
  server_name: server.global.nomad

agents:
  # The name is the label `agent`, the cluster the label `nomad_cluster` of every series about the agent. The labels are
  # exported on nomad_exporter_agent_info, for joins with other series. The role (server, client or both) and the region
  # apply until the agent itself reports them, so that a server that is down when the exporter starts still counts.
  # With a jobs token, the role is required, so that no client obtains that token by claiming to be a server.
  - name: server-1
    address: https://127.0.0.1:14646
    cluster: production
    role: server
    region: global
    labels: {rack: a1, owner: platform}

  - name: server-2
    address: https://127.0.0.1:24646
    cluster: production
    role: server
    region: global
    labels: {rack: a2, owner: platform}

  # The certificate of a client has another name. The default name of an agent is its host and port, or the name of this
  # host for a loopback address.
  - name: client-1
    address: https://127.0.0.1:34646
    server_name: client.global.nomad
    cluster: production
    role: client
    region: global

  # An agent of another cluster. Its token replaces both default tokens, so it names its jobs token, too.
  - name: lab
    address: http://127.0.0.1:44646
    token: 3f1e2d4c-0000-4000-8000-000000000000
    jobs_token_file: secrets/lab-jobs-token
    cluster: lab
    role: both

poll:
  # With more than ten clients, the exporter polls the healthy ones less often, unless you set one of these intervals.
  # Interval between polls of /v1/agent/self and /v1/agent/members.
  #interval: 15s
  # Interval between polls of /v1/agent/health.
  #health_interval: 5s
  # Also poll the leader's autopilot health. The policy of the leader's token then needs operator:read.
  autopilot: false
  # Also monitor the jobs of each cluster. With discovery or a jobs token, this is the default.
  jobs: true
  # Interval between reads of the jobs.
  jobs_interval: 30s
  # Keys of a job's meta that become labels of nomad_job_meta, such as meta_team, for routing alerts.
  jobs_meta: [team]
  # Read Nomad's own service checks. Without ACLs, this is the default. With ACLs, clients then receive the jobs token.
  #nomad_checks: true

# The Consul agent from which the exporter reads the service checks that Consul runs; see docs/reference/jobs.md.
#consul:
#  address: https://127.0.0.1:8501
#  # File with Consul's ACL token; docs/guide/connect.md has its policy.
#  token_file: secrets/consul-token
#  ca_file: tls/consul-agent-ca.pem

# Thresholds of /health/live, /health/ready and /health/quorum, and the choice of critical jobs.
verdict:
  # Consecutive failed polls before an agent is considered not live.
  failure_threshold: 3
  # Grace period for a client's heartbeat beyond its TTL.
  heartbeat_grace: 10s
  # Maximum time since a ready server last heard from its leader.
  max_leader_contact: 10s
  # Maximum Raft apply lag of a ready server, in log entries.
  max_apply_lag: 1000
  # Trust gossip alone for servers that are not listed here. Gossip detects a failure after about half a minute.
  trust_gossip: false
  # Jobs whose alerts are critical, as patterns of namespace/ID.
  critical_jobs: [shop/payments, "prod/*"]

web:
  listen_address: [":9441"]
  # Enable reloading this file by POST /-/reload.
  enable_lifecycle: true

log:
  level: info
  format: logfmt
