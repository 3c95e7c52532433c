"""Sorts C++ sources into groups that compile as one file each.

Most of a compiler's time here goes into headers, which files of one group share. Two files may be in one group only if
neither defines for itself (in an unnamed namespace, as static or by #define) a name that the other one uses.
"""

import re
from pathlib import Path

LARGEST = 500_000  # bytes of sources in a group: one group must not keep one core busy when the others are done
GRAIN = 4096  # Sizes are rounded up to this, so that a small edit moves no file to another group.

COMMENT_OR_TEXT = re.compile(r"""//[^\n]*|/\*.*?\*/|\bR"(\w*)\(.*?\)\1"|'\\?"'|"(?:\\.|[^"\\\n])*\"""", re.DOTALL)
WORD = re.compile(r"[A-Za-z_]\w*")
DEFINED = re.compile(r"(?:struct|class|enum class|enum|union|using|namespace|#define)\s+(\w+)|(\w+)\s*(?:[(={;\[]|$)")

OWN = ("static ", "constexpr ", "const ", "#define ")
# Tests, using-declarations and template parameters would keep most files apart. The compiler reports a clash of these.
RARELY_CLASHES = re.compile(r"^(?:using [^=\n]*;|(?:INSTANTIATE_)?TEST.*|template <[^<>\n]*>)", re.MULTILINE)
# A member or a qualified name is not looked up in an unnamed namespace.
QUALIFIED = re.compile(r"(?<!\.\.)(?:\.|(?<! )->|(?<=[\w>])::)[A-Za-z_]\w*")


def own_names(text: str) -> set[str]:
    """Names at the outer level of unnamed namespaces, where formatted code begins at the first column."""
    names = set()
    unnamed = False
    for line in text.split("\n"):
        if line.startswith("namespace {"):
            unnamed = True
        elif line.startswith("}  "):
            unnamed = False
        elif (unnamed or line.startswith(OWN)) and WORD.match(line.lstrip("#")) and (found := DEFINED.search(line)):
            names.add(found[1] or found[2])
    return names


class Group:
    def __init__(self) -> None:
        self.own: set[str] = set()
        self.words: set[str] = set()
        self.size = 0
        self.files: list[Path] = []

    def takes(self, own: set[str], words: set[str], size: int) -> bool:
        return not (own & self.words or self.own & words) and self.size + size <= LARGEST

    def add(self, own: set[str], words: set[str], size: int) -> None:
        self.own |= own
        self.words |= words
        self.size += size


def unity_groups(files: list[Path]) -> list[list[Path]]:
    groups: list[Group] = []
    for file in files:
        source = file.read_text()
        # `}  // namespace` ends an unnamed namespace: the slashes have to survive.
        text = COMMENT_OR_TEXT.sub(lambda found: "//" if found[0].startswith("//") else " ", source)
        own = own_names(RARELY_CLASHES.sub("", text))
        facts = own, set(WORD.findall(QUALIFIED.sub(" ", text))), (len(source) // GRAIN + 1) * GRAIN
        group = next((group for group in groups if group.takes(*facts)), None)
        if group is None:
            group = Group()
            groups.append(group)
        group.add(*facts)
        group.files.append(file)
    return [group.files for group in groups]
