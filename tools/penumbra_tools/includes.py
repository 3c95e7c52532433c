"""Which of the project's headers a C++ file includes."""

import functools
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


@functools.cache
def _includes(file: Path) -> frozenset[Path]:
    """The project's own headers that `file` names."""
    names = re.findall(r'^\s*#\s*include\s*"([^"]+)"', file.read_text(encoding="utf-8"), re.MULTILINE)
    found = (folder / name for name in names for folder in (file.parent, ROOT / "src", ROOT / "bench", ROOT / "tests"))
    return frozenset(header.resolve() for header in found if header.is_file())


def with_headers(source: Path) -> set[Path]:
    """`source` and all headers of the project that it includes, however deep."""
    seen = {source}
    left = [source]
    while left:
        fresh = _includes(left.pop()) - seen
        seen |= fresh
        left.extend(fresh)
    return seen
