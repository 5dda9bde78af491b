"""What the commands share: the settings as options, the values that a command received, and errors as one line."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from difflib import get_close_matches
from typing import Any, NoReturn

import click
from click.core import ParameterSource
from click.shell_completion import CompletionItem

from nomad_exporter.base.stacks import format_stack
from nomad_exporter.base.text import printable
from nomad_exporter.cli.arguments import explain_stray
from nomad_exporter.config import parsers
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.parsers import parse_setting
from nomad_exporter.config.quoting import mask_password, mask_unless_word
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import (
    AGENT,
    DISCOVER,
    FILE_FLAG,
    FILE_VARIABLE,
    FORMER,
    SECRET_METAVARS,
    SECTIONS,
    SETTINGS,
    Setting,
    former_warning,
)

CONTEXT: dict[str, Any] = {"help_option_names": ["-h", "--help"], "max_content_width": 120}
"""Context settings of the commands that have these options."""

EPILOG = """\
Every setting can also be set by an environment variable, such as --poll.timeout by NOMAD_EXPORTER_POLL_TIMEOUT.
Precedence: flag, NOMAD_EXPORTER_*, Nomad's own variable, configuration file, default. Nomad's own variables:
NOMAD_ADDR, NOMAD_TOKEN, NOMAD_HTTP_AUTH, NOMAD_CACERT, NOMAD_CAPATH, NOMAD_CLIENT_CERT, NOMAD_CLIENT_KEY,
NOMAD_TLS_SERVER_NAME, NOMAD_SKIP_VERIFY.

\b
Completion in bash; likewise with zsh_source and fish_source:
eval "$(_NOMAD_EXPORTER_COMPLETE=bash_source nomad-exporter)"

\b
Documentation: README.md and docs/ of the source, which the deb and the
rpm install in /usr/share/doc/nomad-exporter/. A running exporter
explains alerts at /runbooks and failures at /reasons."""
"""The end of the help of these commands."""

_GENERAL = "General"
_MAX_OPTION_WIDTH = 40

_PUBLIC = {field: setting for field, setting in SETTINGS.items() if not setting.is_secret}
_FORMER_OPTIONS = {field: f"former_{field}" for field in FORMER}
_PRECEDENCE = (ParameterSource.COMMANDLINE, ParameterSource.ENVIRONMENT, ParameterSource.DEFAULT)


# Options.


class GroupedHelp(click.Command):
    """A command whose help groups the options under the headings of their sections."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments. Raises UsageError, which explains an option that does not exist."""
        given = [*args]
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            raise click.UsageError(_explain_unknown(error, given, self.get_params(ctx)), ctx) from None

    def refuse_stray(self, ctx: click.Context, args: Sequence[str], stray: str, commands: Mapping[str, str]) -> None:
        """Raise UsageError if ``explain_stray`` can say more about an argument than click does."""
        flags = {name: each.is_flag for each in self.params if isinstance(each, click.Option) for name in each.opts}
        message = explain_stray(stray, args, commands, flags)
        if message and not ctx.resilient_parsing:
            raise click.UsageError(message, ctx)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        groups: dict[str, list[tuple[str, str]]] = {}
        for parameter in self.get_params(ctx):
            if isinstance(parameter, click.Option) and (record := parameter.get_help_record(ctx)):
                setting = SETTINGS.get(parameter.name or "")
                heading = SECTIONS[setting.section] if setting else _GENERAL
                groups.setdefault(heading, []).append(record)
        for heading, records in groups.items():
            with formatter.section(heading):
                formatter.write_dl(records, col_max=_MAX_OPTION_WIDTH)


_SECRET_FLAGS = {
    "--nomad.http-auth": "set NOMAD_HTTP_AUTH",
    "--nomad.token": "use --nomad.token-file, or set NOMAD_TOKEN",
    "--token": "use --nomad.token-file, or set NOMAD_TOKEN",
}
"""Flags that do not exist because their value is a secret, and what to use instead."""


def _explain_unknown(error: click.NoSuchOption, arguments: Sequence[str], known: Collection[click.Parameter]) -> str:
    """Return a message for an option that does not exist, without the value: it can be a secret."""
    # click reads -web.listen-address, as Go programs write it, as the options -w, -e, -b and so on.
    name = next((text for text in arguments if _is_go_flag(text, error.option_name)), error.option_name)
    name = name.partition("=")[0]
    flag = f"--{name.lstrip('-')}"
    if flag in _SECRET_FLAGS:
        return f"{name} does not exist, because other users can see the arguments of a process: {_SECRET_FLAGS[flag]}"
    named = [parameter for parameter in known if isinstance(parameter, click.Option) and not parameter.hidden]
    flags = [option for parameter in named for option in parameter.opts if option.startswith("--")]
    meant = [flag] if flag in flags else [other for other in flags if other.endswith(f".{flag[2:]}")]
    meant = meant or get_close_matches(flag.replace("_", "-"), flags, 2, 0.75)
    return f"No such option '{name}'." + (f" Did you mean {' or '.join(meant)}?" if meant else "")


def _is_go_flag(text: str, short: str) -> bool:
    return len(short) == 2 and text.startswith(short) and len(text) > 2


def options(flags: Collection[str] = frozenset(_PUBLIC)) -> list[click.Parameter]:
    """Return an option for every setting that is not a secret, and for the configuration file.

    Only the settings in ``flags`` have a flag; the others are read from the environment and the file.
    """
    return [
        *(_option(field, setting, field in flags) for field, setting in _PUBLIC.items()),
        *(_option(name, FORMER[field], field in flags) for field, name in _FORMER_OPTIONS.items()),
        click.Option(
            [FILE_FLAG, "file"],
            type=Value(parsers.path, "FILE"),
            metavar="FILE",
            envvar=[FILE_VARIABLE],
            help="YAML file with agents and settings.",
        ),
    ]


def from_context(context: click.Context) -> RawSettings:
    """Return the settings that a command with these options received."""
    names = {field: _deciding_option(context, field) for field in _PUBLIC}
    sources = {field: context.get_parameter_source(name) for field, name in names.items()}
    return RawSettings(
        values={field: context.params[name] for field, name in names.items()},
        flags=frozenset(field for field, source in sources.items() if source is ParameterSource.COMMANDLINE),
        defaults=frozenset(field for field, source in sources.items() if source is ParameterSource.DEFAULT),
        environment=dict(os.environ),
        file=context.params["file"],
        file_origin=_origin(next(param for param in context.command.params if param.name == "file"), context),
        warnings=tuple(
            f"{FORMER[field].flag} {former_warning(SETTINGS[field].flag, has_both=names[field] == field)}"
            for field, name in _FORMER_OPTIONS.items()
            if context.get_parameter_source(name) is ParameterSource.COMMANDLINE
        ),
    )


def _deciding_option(context: click.Context, field: str) -> str:
    """Return the name of the option whose value counts: a flag before a variable, then the current name."""
    names = (field, _FORMER_OPTIONS.get(field, field))
    return min(names, key=lambda name: _PRECEDENCE.index(context.get_parameter_source(name)))


def help_text(setting: Setting) -> str:
    """Return the help of a setting, with its default in brackets."""
    return f"{setting.help.removesuffix('.')} (default: {setting.default})." if setting.default else setting.help


class AgentOption(click.Option):
    """An option about the one agent of a command line: a second value would silently drop the first agent."""

    def add_to_parser(self, parser: Any, _: click.Context) -> None:
        """Let the parser keep every value, in a list."""
        parser.add_option(obj=self, opts=self.opts, dest=self.name, action="append", nargs=self.nargs)

    def consume_value(self, ctx: click.Context, opts: Mapping[str, Any]) -> tuple[Any, ParameterSource]:
        """Return the only value. Raises UsageError if there are several."""
        name = str(self.name)
        given = opts.get(name) or []
        if len(set(given)) > 1:
            problem = "was given several times, with different values; list several agents in --config.file"
            raise click.UsageError(f"{self.opts[0]} {problem}", ctx)
        return super().consume_value(ctx, {**opts, name: given[-1]} if given else opts)


class EnvOnlyOption(click.Option):
    """An option without a flag, which is set by its environment variables only."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.hidden = True

    def add_to_parser(self, *_: Any) -> None:
        """Add nothing, so that the flag is refused on a command line."""


class Value(click.ParamType):  # type: ignore[type-arg]  # generic only in the newest click
    """A value that ``parse`` parses. An error names the flag or the variable that holds the value."""

    def __init__(self, parse: Callable[[str], Any], metavar: str) -> None:
        self.parse = parse
        self.name = metavar.lower()
        self._can_hold_secret = metavar in SECRET_METAVARS

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if not isinstance(value, str):
            return value
        try:
            return parse_setting(self.parse, value, self._can_hold_secret)
        except ValueError as error:
            _refuse(str(error), param, ctx)

    def shell_complete(self, _: click.Context, __: click.Parameter, incomplete: str) -> list[CompletionItem]:
        """Let the shell complete the name of a file or a directory."""
        return [CompletionItem(incomplete, type=self.name)] if self.name in {"file", "dir"} else []


class Switch(click.types.BoolParamType):
    """The value of a switch. An error names the flag or the variable that holds the value."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> bool:
        state = self.str_to_bool(value)
        if state is None:
            _refuse(f"must be true or false (got {mask_password(value)!r})", param, ctx)
        return state


def _refuse(problem: str, param: click.Parameter | None, ctx: click.Context | None) -> NoReturn:
    raise click.UsageError(f"{_origin(param, ctx)} {problem}", ctx)


def _origin(param: click.Parameter | None, ctx: click.Context | None) -> str:
    """Return the variable that set a parameter, or else its flag."""
    if param is None or ctx is None or param.name is None:
        return "value"
    if ctx.get_parameter_source(param.name) is ParameterSource.ENVIRONMENT:
        return next(name for name in param.envvar or () if os.environ.get(name))
    return param.opts[0]


def _default(setting: Setting) -> Any:
    if setting.is_switch:
        return False
    return [setting.default] if setting.is_repeatable and setting.default else setting.default


def _option(field: str, setting: Setting, has_flag: bool) -> click.Option:
    usual = (
        AgentOption
        if setting.section in (AGENT, DISCOVER) and not (setting.is_switch or setting.is_repeatable)
        else click.Option
    )
    kind = usual if has_flag else EnvOnlyOption
    value_type: dict[str, Any] = (
        {"is_flag": True, "type": Switch()}
        if setting.is_switch
        else {"type": Value(setting.parse, setting.metavar), "metavar": setting.metavar}
    )
    return kind(
        [setting.flag, field],
        default=_default(setting),
        envvar=list(setting.variables),
        multiple=setting.is_repeatable,
        help=help_text(setting),
        hidden=field not in SETTINGS,
        **value_type,
    )


# Errors.

ERRORS = (click.ClickException, ConfigError, DocumentError)
"""Exceptions for a wrong command line or a wrong setting."""


def print_error(error: Exception) -> None:
    """Print one line: the message of one of ``ERRORS``, or else the location of an internal error."""
    print(f"nomad-exporter: {printable(' '.join(_describe(error).split()))}", file=sys.stderr)


def print_warnings(warnings: Iterable[str]) -> None:
    """Print one line for each warning, on standard error."""
    for warning in warnings:
        print(f"nomad-exporter: {printable(warning)}", file=sys.stderr)


_ARGUMENT = re.compile(
    r"(?<=^No such command ').*(?='\.)|(?<=^No such option ').*(?='\.)"
    r"|(?<=^Got unexpected extra argument \().*(?=\))|(?<=^Got unexpected extra arguments \().*(?=\))"
    r"|(?<=\]': ').*(?=' is not one of )",
    re.DOTALL,
)
"""What errors quote of the command line that is no value of a flag; after a space too many, it may be a secret."""


def _describe(error: Exception) -> str:
    if isinstance(error, click.ClickException):
        return _ARGUMENT.sub(lambda found: mask_unless_word(found[0]), error.format_message())
    if isinstance(error, ERRORS):
        return str(error)
    return f"internal error, please report it: {type(error).__name__} in {format_stack(error)}"
