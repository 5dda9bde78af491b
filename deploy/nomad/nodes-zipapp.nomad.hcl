# nodes.nomad.hcl without Docker: the zipapp, which needs Python 3.11 to 3.14 as /usr/bin/python3 on every client.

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

  group "exporter" {
    network {
      port "http" { static = 9441 }
    }

    # A system job is not rescheduled, so by default its third failure in half an hour would be final.
    restart {
      mode     = "delay"
      interval = "1m"
    }

    service {
      name     = "nomad-exporter"
      provider = "nomad"
      port     = "http"

      check {
        type     = "http"
        path     = "/-/healthy"
        interval = "5s"
        timeout  = "2s"

        # Replace an exporter that hangs. No state of an agent fails this check.
        check_restart {
          limit = 6
          grace = "1m"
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
        # The zipapp unpacks itself at its first start.
        SHIV_ROOT = "${NOMAD_TASK_DIR}"

        # Nomad sets this since 1.10.3, but only with a token in another variable.
        NOMAD_UNIX_ADDR = "unix://${NOMAD_SECRETS_DIR}/api.sock"
      }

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
