# A whole cluster from one address: nomad-exporter --config.file examples/discover.yml
# docs/reference/discovery.md explains the rules.
# fleet.yml, beside this file, lists agents by hand and has the other settings.

discover:
  - address: https://10.0.0.1:4646
    cluster: production
    # File with the ACL token; it needs deploy/nomad/policy.hcl, and should have nothing else.
    token_file: secrets/nomad-token
    # File with the token for jobs; it needs deploy/nomad/jobs-policy.hcl.
    # Only servers receive it, unless you set poll.nomad_checks.
    jobs_token_file: secrets/nomad-jobs-token
    ca_file: tls/nomad-agent-ca.pem
    # Client certificate, required if the agents set verify_https_client.
    cert_file: tls/global-cli-nomad.pem
    key_file: tls/global-cli-nomad-key.pem
    # The only networks in which agents are contacted; required for a token without TLS.
    #allow: [10.0.0.0/16]

# Discovery also monitors the jobs; see docs/reference/jobs.md. To route their alerts by team, and to make some critical:
#poll: {jobs_meta: [team]}
#verdict: {critical_jobs: [shop/payments, "prod/*"]}

# To monitor the service checks that Consul runs; see docs/reference/jobs.md:
#consul: {address: "https://10.0.0.1:8501", token_file: secrets/consul-token, ca_file: tls/consul-agent-ca.pem}
