"""The command ``nomad-exporter init``, which writes the files that users need around the exporter.

``command.py`` declares the options, and ``run.py`` takes the steps below.
``plan.py`` loads and checks the settings, and runs steps 1 to 3.

1. ``choice.py`` adds the settings of earlier runs, which come from ``saved_file.py``.
   ``endpoint.py`` works out how others reach the exporter.
   ``alerts_file.py`` reads the user's changes to the alerts.
2. ``survey.py`` asks each cluster for its regions, and whether it has ACLs. No other module uses the network.
3. ``files.py`` builds the text of every file.
   ``prometheus.py`` decides how the agents are scraped, and builds that configuration with ``yaml_text.py``.
   ``rules.py`` applies the user's changes to the rule files, and adds the keys of ``meta``.
   ``job.py`` plans the exporter's own Nomad job, and ``job_text.py`` turns it into HCL.
4. ``writing.py`` writes the files.
5. ``report.py`` says what was assumed or left to the user, and ``next_steps.py`` gives the next commands.
   ``side_effects.py`` warns of changes that can lose an alert, and ``outdated.py`` of files from an earlier release.
   ``routes.py`` finds the lines that a user must merge into Alertmanager's configuration.
"""
