# The same job as nodes.nomad.hcl, without Docker. The top of that file says what to prepare.
# It runs the exporter's single file (a zipapp), so every client needs Python 3.11 to 3.15 as /usr/bin/python3.

variable "zipapp" {
  description = "URL of nomad-exporter-…-linux-….pyz, which `make dist` builds"
  type        = string
}

variable "driver" {
  description = "exec, or raw_exec, which runs as the user of the agent"
  type        = string
  default     = "exec"
}

job "nomad-exporter" {
  type = "system"

  node_pool = "all" # Delete this line for Nomad 1.5, which has no node pools.

  group "exporter" {
    network {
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
      driver = var.driver

      artifact {
        source      = var.zipapp
        destination = "local/nomad-exporter.pyz"
        mode        = "file"
      }

      config {
        command = "/usr/bin/python3"
        args    = ["${NOMAD_TASK_DIR}/nomad-exporter.pyz"]
      }

      env {
        # The zipapp unpacks itself into this directory at its first start.
        SHIV_ROOT = "${NOMAD_TASK_DIR}"

        # The socket of the task API, through which the exporter polls the local agent.
        # Nomad 1.10.3 and later set this variable only for a task that has its token in the environment, too.
        NOMAD_UNIX_ADDR = "unix://${NOMAD_SECRETS_DIR}/api.sock"
      }

      # The exporter uses the task's workload identity as its token.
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
