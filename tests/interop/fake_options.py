"""fake_options: refuses or sets aside the options that an operation of the fake server does not support.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any

from fake_store import Refused
from option_table import HONORED, TYPES, is_refused
from zgp import MALFORMED


def set_aside(op: str, options: dict[str, Any], unavailable: tuple[str, ...] = ()) -> list[str]:
    """Removes the options that are ignored, and returns their names."""
    unused = [name for name in options if name in TYPES and (name not in HONORED.get(op, TYPES) or name in unavailable)]
    for name in unused:
        if is_refused(op, name) or (name.encode() in options.get("must", ()) and name != "newttl"):
            raise Refused(MALFORMED, "%s cannot use the option %s" % (op, name))
        del options[name]
    return unused
