# The exporter as an image. Its base can be pinned by digest: --build-arg BASE=python@sha256:…
ARG BASE=python:3.14-slim

# hadolint ignore=DL3006
FROM ${BASE} AS build
WORKDIR /source
COPY pyproject.toml setup.py constraints.txt README.md LICENSE ./
# The links in nomad_exporter/setup_files lead into these three folders.
COPY deploy/nomad deploy/nomad
COPY grafana grafana
COPY prometheus prometheus
COPY nomad_exporter nomad_exporter
COPY nomad_sim nomad_sim
RUN python3 -m venv /opt/nomad-exporter \
 && /opt/nomad-exporter/bin/pip install --no-cache-dir --constraint constraints.txt '.[demo]' \
 && /opt/nomad-exporter/bin/pip uninstall --yes pip

# hadolint ignore=DL3006
FROM ${BASE}
# The official images have no bytecode of the standard library, and our user cannot write any. Without this step, Python
# would compile the library again at every start and for every health check.
RUN stdlib="$(python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')" \
 && python3 -m compileall -q -x '/(site-packages|tests?)/' "$stdlib"
# A label cannot be read from a file, so the release workflow passes the version and the commit.
ARG VERSION=""
ARG REVISION=""
LABEL org.opencontainers.image.title="nomad-exporter" \
      org.opencontainers.image.description="Prometheus exporter and health bridge for HashiCorp Nomad agents" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
COPY --from=build /opt/nomad-exporter /opt/nomad-exporter
COPY LICENSE /licenses/LICENSE
ENV PATH=/opt/nomad-exporter/bin:$PATH
# glibc would keep a cache of freed memory for each of the exporter's many threads.
ENV GLIBC_TUNABLES=glibc.malloc.tcache_count=0
# A number, because Kubernetes cannot verify that a name is not root.
USER 65532:65532
EXPOSE 9441
# The check is about the exporter. A fault of Nomad must not make a proxy drop the status page that reports the fault.
HEALTHCHECK --interval=30s --timeout=10s --start-period=3m CMD ["python3", "-P", "-m", "nomad_exporter.app.container_health"]
ENTRYPOINT ["nomad-exporter"]
