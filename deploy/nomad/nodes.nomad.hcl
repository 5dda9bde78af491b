# Runs an exporter on every client. Each exporter monitors the agent of its own node.
# Add the name of your cluster to the env block, such as NOMAD_EXPORTER_NOMAD_CLUSTER = "production".
# A drain also stops the exporter on that node, unless you drain with -ignore-system.
#
# If your cluster has ACLs, attach the read-only policy to this job first:
#   nomad acl policy apply -namespace default -job nomad-exporter nomad-exporter-nodes policy.hcl
# Pass -namespace and -job whenever you apply the policy again, or Nomad detaches it from the job.
# Before Nomad 1.11.1, a server with ACLs does not accept a workload identity for /v1/agent/self.
# If such servers are also clients, keep this job off them with a constraint.

variable "image" {
  description = "Image of the exporter, for example registry.example.org/nomad-exporter:VERSION"
  type        = string
}

job "nomad-exporter" {
  type = "system"

  node_pool = "all" # Delete this line for Nomad 1.5, which has no node pools.

  group "exporter" {
    network {
      # A static port keeps Prometheus' instance label the same when an allocation is replaced.
      port "http" { static = 9441 }
    }

    # Keep restarting the task. By default, Nomad gives up at the third failure in half an hour,
    # and it does not reschedule a system job.
    restart {
      mode     = "delay"
      interval = "1m"
    }

    # Keep answering for a moment after the service has left the catalog, until its users have noticed.
    shutdown_delay = "5s"

    service {
      name     = "nomad-exporter"
      provider = "nomad"
      port     = "http"

      # If the port requires TLS or a password, point this check at the port of --web.probe-listen-address.
      check {
        type     = "http"
        path     = "/-/healthy"
        interval = "5s"
        timeout  = "2s"

        # Restart an exporter that hangs. The check is about the exporter, so an unhealthy agent does not fail it.
        check_restart {
          limit = 6
          grace = "3m" # On a busy client, the start can take more than a minute.
        }
      }
    }

    task "exporter" {
      driver = "docker"

      config {
        image = var.image
        ports = ["http"]
      }

      # The socket of the task API, through which the exporter polls the local agent.
      # Nomad 1.10.3 and later set this variable only for a task that has its token in the environment, too.
      env {
        NOMAD_UNIX_ADDR = "unix://${NOMAD_SECRETS_DIR}/api.sock"
      }

      # The exporter uses the task's workload identity as its token.
      # For an identity that expires (Nomad 1.7 or later), add these lines to the block:
      #   name = "exporter"
      #   aud  = ["nomadproject.io"]
      #   ttl  = "1h"
      # Then add NOMAD_EXPORTER_NOMAD_TOKEN_FILE = "${NOMAD_SECRETS_DIR}/nomad_exporter.jwt" to the env block.
      identity {
        file = true
      }

      resources {
        cpu    = 100
        memory = 128
      }
    }
  }
}
