"""The base class of the commands that have settings: it groups their help, and explains a wrong command line."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import click

from nomad_exporter.cli.arguments import explain_stray, explain_unknown_flag
from nomad_exporter.config.settings import SECTIONS, SETTINGS

CONTEXT: dict[str, Any] = {"help_option_names": ["-h", "--help"], "max_content_width": 120}
"""click's context settings for these commands."""

EPILOG = """\
Every setting can also be set by an environment variable, such as --poll.timeout by NOMAD_EXPORTER_POLL_TIMEOUT.
Precedence: flag, NOMAD_EXPORTER_*, Nomad's own variable, configuration file, default. Nomad's own variables:
NOMAD_ADDR, NOMAD_TOKEN, NOMAD_HTTP_AUTH, NOMAD_CACERT, NOMAD_CAPATH, NOMAD_CLIENT_CERT, NOMAD_CLIENT_KEY,
NOMAD_TLS_SERVER_NAME, NOMAD_SKIP_VERIFY. Only with --consul.address, also Consul's own variables: CONSUL_HTTP_TOKEN,
CONSUL_HTTP_TOKEN_FILE, CONSUL_CACERT, CONSUL_CAPATH, CONSUL_CLIENT_CERT, CONSUL_CLIENT_KEY, CONSUL_TLS_SERVER_NAME,
CONSUL_HTTP_SSL_VERIFY.

\b
Completion in bash; likewise with zsh_source and fish_source:
eval "$(_NOMAD_EXPORTER_COMPLETE=bash_source nomad-exporter)"

\b
A running exporter explains alerts at /runbooks and failures at /reasons.
The manual comes with the source, and the deb and the rpm install it in
/usr/share/doc/nomad-exporter/."""
"""The end of the help of these commands."""

_GENERAL = "General"
_MAX_OPTION_WIDTH = 40


def _split_negation(option: click.Option, row: tuple[str, str]) -> list[tuple[str, str]]:
    """Return the row of an option, or two rows if it has a negation, because both flags are too wide for one row."""
    if not option.secondary_opts:
        return [row]
    flag = option.opts[0]
    _, text = row
    return [(flag, text), (option.secondary_opts[0], f"The opposite of {flag}.")]


class HelpfulCommand(click.Command):
    """A command whose help groups the options by section, and whose errors suggest what the user meant."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments. Raises UsageError, which explains an option that does not exist."""
        line = list(args)  # click consumes the list while it parses.
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            message = explain_unknown_flag(error.option_name, line, self._visible_flags(ctx))
            raise click.UsageError(message, ctx) from None

    def reject_stray(self, ctx: click.Context, args: Sequence[str], stray: str, commands: Mapping[str, str]) -> None:
        """Raise UsageError if ``explain_stray`` can say more about a ``stray`` argument than click would."""
        is_switch = {}
        for parameter in self.params:
            if isinstance(parameter, click.Option):
                is_switch.update(dict.fromkeys([*parameter.opts, *parameter.secondary_opts], parameter.is_flag))
        message = explain_stray(stray, args, commands, is_switch)
        # Shell completion parses unfinished command lines, and must not fail.
        if message and not ctx.resilient_parsing:
            raise click.UsageError(message, ctx)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the options under the headings of their sections."""
        rows_by_heading: dict[str, list[tuple[str, str]]] = {}
        for option in self._options(ctx):
            row = option.get_help_record(ctx)
            if row:
                setting = SETTINGS.get(option.name or "")
                heading = SECTIONS[setting.section] if setting else _GENERAL
                rows_by_heading.setdefault(heading, []).extend(_split_negation(option, row))
        for heading, rows in rows_by_heading.items():
            with formatter.section(heading):
                formatter.write_dl(rows, col_max=_MAX_OPTION_WIDTH)

    def _options(self, ctx: click.Context) -> list[click.Option]:
        return [parameter for parameter in self.get_params(ctx) if isinstance(parameter, click.Option)]

    def _visible_flags(self, ctx: click.Context) -> list[str]:
        """Return the long flags that the help lists."""
        visible = [option for option in self._options(ctx) if not option.hidden]
        return [flag for option in visible for flag in (*option.opts, *option.secondary_opts) if flag.startswith("--")]
