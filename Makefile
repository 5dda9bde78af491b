# Everything runs in a virtual environment of its own. Required: Python 3.11 or later and make.

PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
INSTALLED := $(VENV)/installed
RUNNABLE := $(VENV)/runnable
DEV_TOOLS := $(VENV)/dev
CONDA := $(VENV)/conda
# By default, pip compiles thousands of modules that are never imported.
# The flag --no-compile would not apply to the setuptools that pip installs for the build, so this sets a variable.
INSTALL := PIP_COMPILE=false $(BIN)/pip install --quiet --disable-pip-version-check --constraint constraints.txt --editable

# pytest caches the assertions that it rewrites as bytecode, which saves half a minute.
export PYTHONDONTWRITEBYTECODE :=

.PHONY: demo unit test test-full test-image-python coverage system pythons libraries lint format docs golden rules
.PHONY: dashboards screenshot helm actionlint nomad extras schemas collect version dist fuzz soak simulate bench
.PHONY: drill-systemd drill-nomad clean help

define HELP
Usage: make TARGET [ARGS="options"]. The comments in the Makefile have the details.

Every day:
  demo               run a simulated cluster with an exporter that monitors it
  unit               run the quick unit tests
  test               run the tests of the core and of each feature; PROFILE=ci runs more
  format             format the code
  lint               run the linters and mypy

Generated files:
  dashboards         write the dashboards for Grafana
  docs               write the generated parts of the manual
  golden             write the expected metrics of the recorded agents
  rules              write the rules of the alerts that the exporter judges
  screenshot         take the README's picture
  version            write the version into the Helm chart

More tests:
  system             run the tests against real programs
  test-full          run the slow tests
  test-image-python  run the tests on the Python of the image
  pythons            run the unit tests on the other Pythons of this machine
  libraries          test with the lowest and the newest versions of the libraries
  coverage           measure the coverage of the unit tests
  simulate           search random histories of faults for wrong answers
  fuzz               send mutated responses and odd requests
  soak               poll a changing fleet for ten minutes
  drill-nomad        play incidents on real Nomad clusters
  drill-systemd      install the deb on this machine, try it and purge it
  bench              measure what polls, scrapes, probes and rules cost

Packages and tools:
  dist               build the packages into dist/
  extras             install all Python tools at once
  helm               install what the tests of the chart need
  schemas            install only the schemas for these tests
  nomad              install Nomad for the tests
  actionlint         install the linter of the workflows
  collect            fill the caches of pytest
  clean              remove the environment and all that was built
endef

help: export HELP := $(HELP)
help:
	@echo "$$HELP"

# A simulated Nomad cluster and an exporter that monitors it; options in ARGS, such as ARGS="--version 1.6 --prometheus".
demo: $(RUNNABLE)
	@$(BIN)/nomad-exporter demo $(ARGS)

# One worker for each core. A file stays on one worker, so its fixtures are set up once. tests/conftest.py has the order.
# A timeout can end a whole worker. The run then fails, because a new worker would run the same hanging test again.
WORKERS := auto
# Long runs get two more workers, because many of their tests wait.
# Short runs do not, because each worker must first collect all tests.
MORE_WORKERS := $(shell expr $$(getconf _NPROCESSORS_ONLN) + 2)
PYTEST = $(BIN)/python -m pytest --numprocesses $(WORKERS) --dist loadfile --no-loadscope-reorder --max-worker-restart 0

# The unit tests without the slow ones: quick enough for every change.
unit: $(INSTALLED)
	$(PYTEST) -m "not slow" tests/unit $(ARGS)

# The tests of a PROFILE. Options in ARGS, such as ARGS=--file-durations.
# dev: the core and the main path of each feature, which are the unit and contract tests not marked ci or full.
# ci: every test that is not marked full.
PROFILE := dev
MARKERS_dev := not ci and not full
MARKERS_ci := not full
PATHS_dev := tests/contract tests/unit
PATHS_ci := tests
# faulthandler starts a thread for each test. Only an unattended run needs it, and pytest-timeout still ends a hang.
# worksteal takes less CPU time than loadfile. It may set up a fixture twice, so ci with its slow fixtures avoids it.
OPTIONS_dev := -o faulthandler_timeout=0 --dist worksteal
# The tests of the simulator are all marked full, so collecting them would be wasted.
WITHOUT_SIMULATOR := --ignore tests/unit/nomad_sim
ifeq ($(PROFILE),ci)
test: WORKERS := $(MORE_WORKERS)
test: $(DEV_TOOLS)
endif
test: $(INSTALLED)
	$(if $(MARKERS_$(PROFILE)),,$(error PROFILE must be dev or ci (got $(PROFILE))))
	$(PYTEST) --hypothesis-profile=$(PROFILE) -m "$(MARKERS_$(PROFILE))" -o testpaths="$(PATHS_$(PROFILE))" \
		$(OPTIONS_$(PROFILE)) $(WITHOUT_SIMULATOR) $(ARGS)

# Fill the caches of pytest and hypothesis, which each worker would otherwise do for itself in a fresh clone.
# The run of the tests reports any error.
collect: $(DEV_TOOLS)
	-$(BIN)/python -m pytest --collect-only tests $(WITHOUT_SIMULATOR) > /dev/null

# The tests marked full. Those marked alone follow without a second worker that would take their time.
# Exit code 5 means that ARGS selects none of them.
FULL := --hypothesis-profile=ci -o testpaths=tests
test-full coverage: WORKERS := $(MORE_WORKERS)
test-full: $(DEV_TOOLS)
	$(PYTEST) $(FULL) -m "full and not alone" $(ARGS) || [ $$? -eq 5 ]
	$(BIN)/python -m pytest $(FULL) -m alone $(ARGS) || [ $$? -eq 5 ]

# The coverage of the unit tests. The tests marked no_cover are left out, because pytest-cov does not stop tracing in
# parallel workers.
coverage: $(INSTALLED)
	$(PYTEST) -m "not no_cover" tests/unit --cov --cov-report=term-missing $(ARGS)

# The whole demo, and real parts such as Prometheus; a test skips if its part is not installed.
system:
	@$(MAKE) --no-print-directory test PROFILE=ci ARGS="tests/system $(ARGS)"

# `make test` on the Python of the Dockerfile, in an environment of its own; requires micromamba.
IMAGE_PYTHON := 3.14
test-image-python: $(CONDA)/python$(IMAGE_PYTHON)/installed
	@$(MAKE) --no-print-directory test PYTHON=$(<D)/bin/python VENV=$(VENV)/image-python

# The quick tests on every other supported Python of this machine, each in an environment of its own.
pythons:
	@set -e; pythons=$$($(PYTHON) -m tools.pythons); for python in $$pythons; do \
		$(MAKE) --no-print-directory unit PYTHON=$$python VENV=$(VENV)/$${python##*/}; \
	done

# The tests that exercise our libraries, with other versions than constraints.txt pins, each in a new environment:
# the lowest allowed, the newest allowed, and the newest released. VERSIONS=lowest selects one. Options in ARGS.
VERSIONS := lowest allowed newest
libraries:
	@failed=; for versions in $(VERSIONS); do \
		$(PYTHON) -m tools.libraries $$versions build/libraries $(ARGS) || failed="$$failed $$versions"; \
	done; \
	[ -z "$$failed" ] || { echo "Failed with these versions:$$failed"; exit 1; }

lint: $(DEV_TOOLS)
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/codespell
	$(BIN)/lint-imports
	$(BIN)/mypy
	$(if $(wildcard $(BIN)/actionlint),$(ACTIONLINT),@echo "To lint the workflows too: make actionlint")

# The linter of the workflows, and that of their shell steps; requires micromamba.
ACTIONLINT := $(BIN)/actionlint -shellcheck $(BIN)/shellcheck
actionlint: $(CONDA)/shellcheck/installed $(CONDA)/actionlint/installed

format: $(DEV_TOOLS)
	$(BIN)/ruff format .
	$(BIN)/ruff check --fix .

# Write the generated tables and sections of docs/ from the code, and the runbooks that the exporter serves.
docs: $(INSTALLED)
	$(BIN)/python -m tools.docs.generate

# Regenerate the expected pages of the recorded agents: read the difference before you commit it.
golden: $(INSTALLED)
	$(BIN)/python -m tests.regenerate

# Write the generated parts of the rule files from the table of alerts.
rules: $(INSTALLED)
	$(BIN)/python -m tools.generate_rules

# Write the dashboards for Grafana from tools/dashboards.
dashboards: $(INSTALLED)
	$(BIN)/python -m tools.dashboards.generate

# Take the README's picture of the status page; requires chromium.
screenshot: $(DEV_TOOLS)
	$(BIN)/python -m tools.screenshot

# What the tests of the Helm chart need, which skip otherwise: Helm 3 and 4, and schemas of manifests; requires micromamba.
helm: $(CONDA)/helm3/installed $(CONDA)/helm4/installed $(VENV)/helm schemas

# What the test with a real Nomad needs, which skips otherwise; requires micromamba.
nomad: $(CONDA)/nomad/installed

# Write the version of nomad_exporter/__init__.py into the Helm chart.
version:
	$(PYTHON) -m tools.version

# Build what is released into dist/: all of KIND="wheel sdist pyz deb rpm sbom", or some. For other architectures than
# this machine's, ARCH="x86_64 aarch64".
dist: $(VENV)/dist
	@$(BIN)/python -m tools.packaging --kind="$(KIND)" --arch="$(ARCH)"

$(VENV)/created:
	$(PYTHON) -m venv $(VENV)
	@touch $@

$(RUNNABLE): pyproject.toml constraints.txt | $(VENV)/created
	$(INSTALL) '.[demo]'
	@touch $@

$(INSTALLED): pyproject.toml constraints.txt | $(VENV)/created
	$(INSTALL) '.[demo,test]'
	@touch $(RUNNABLE) $@

$(DEV_TOOLS): $(INSTALLED)
	$(INSTALL) '.[dev]'
	@touch $@

$(VENV)/dist: $(RUNNABLE)
	@echo "Installing the tools that build packages into $(VENV), once"
	@$(INSTALL) '.[dist]'
	@touch $@

$(VENV)/helm: $(INSTALLED)
	$(INSTALL) '.[helm]'
	@touch $@

# All installations above in one call of pip, because each call builds the project again.
extras: | $(VENV)/created
	$(INSTALL) '.[demo,test,dev,dist,helm]'
	@touch $(RUNNABLE) $(INSTALLED) $(DEV_TOOLS) $(VENV)/dist $(VENV)/helm

schemas: $(VENV)/schemas
$(VENV)/schemas: tools/operator_schemas.py constraints.txt | $(VENV)/created
	$(BIN)/python -m tools.operator_schemas
	@touch $@

# Programs from conda-forge, each in an environment of its own and with a link in $(BIN).
PACKAGE_actionlint := actionlint=1.7.12
PACKAGE_shellcheck := shellcheck=0.11.0
PACKAGE_helm3 := kubernetes-helm=3.19.0
PACKAGE_helm4 := kubernetes-helm=4.2.0
# Nomad 1.7 and later are not open source.
PACKAGE_nomad := nomad=1.6.3
CONDA_CREATE = micromamba create --quiet --yes --prefix "$(abspath $(@D))" --override-channels --channel conda-forge
$(CONDA)/%/installed: Makefile
	$(CONDA_CREATE) $(PACKAGE_$*)
	@mkdir -p $(BIN)
	@ln -sf ../conda/$*/bin/$(patsubst helm%,helm,$*) $(BIN)/$*
	@touch $@

# Python gets no link, which could replace the Python of $(VENV).
$(CONDA)/python$(IMAGE_PYTHON)/installed:
	$(CONDA_CREATE) python=$(IMAGE_PYTHON)
	@touch $@

# Runs that are too long for a test: mutated responses and odd HTTP messages, and many agents.
fuzz: $(INSTALLED)
	$(BIN)/python -m tools.fuzz --seconds 120

# Some 200,000 polls of a fleet that changes and fails all the time.
soak: $(INSTALLED)
	$(BIN)/python -m tools.soak --minutes 10 --agents 500

# Random histories of the whole exporter against the simulator, for MINUTES=10, from the history number SEED on.
# REPLAY=NUMBER instead shrinks one history, and prints it with the exporter's log. ARGS may be --jobs or --alerts.
simulate: $(INSTALLED)
	@$(BIN)/python -m tools.simulate $(MINUTES:%=--minutes %) $(SEED:%=--seed %) $(REPLAY:%=--replay %) $(ARGS)

# Install the deb of `make dist` on this machine, run the service through its life, and purge the package; as root.
drill-systemd:
	tests/drills/systemd.sh

# Incidents on real Nomad clusters on loopback; requires Prometheus, Alertmanager, and nomad on the PATH or in NOMAD.
# The incidents with Consul need consul on the PATH or in CONSUL.
# The random faults of ARGS="--scenarios network" need root, nftables and iproute2.
# Options in ARGS, such as ARGS="--scenarios dead-client --save build/drill".
drill-nomad: $(INSTALLED)
	@$(BIN)/python -m tools.drill_nomad $(ARGS)

# What polls, scrapes, probes and rules cost; needs an idle machine with two cores, and Prometheus. Options in ARGS.
bench: $(INSTALLED)
	$(BIN)/python -m tools.bench $(ARGS)

clean:
	rm -rf $(VENV) build dist *.egg-info .coverage* .mypy_cache .ruff_cache .import_linter_cache .pytest_cache .hypothesis
	find . -name __pycache__ -type d -prune -exec rm -rf {} +
