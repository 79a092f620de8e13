#!/usr/bin/env bash
# For scripts that plant mistakes. Only copies of the patched files are compiled, and linked ahead of the release build's
# libraries. So a patch may change only .cc files.
#
# Source it in build/release, with `root` set to the repository and `work` to an empty directory.
: "${root:?}" "${work:?}"
export GIT_CEILING_DIRECTORIES=$work
declare -A recompiled

# compile COMMAND SOURCE OBJECT FLAGS: with the compiler and the options of one of ninja's commands.
compile() {
  eval "${1%% -MD *} -g0 -w $4 -c '$2' -o '$3'"
}

# build_patched PROGRAM PATCH DIRECTORY: makes DIRECTORY/PROGRAM.
build_patched() {
  local program=$1 link
  shift
  ninja -t commands "$program" >"$work/commands"
  link=$(tail -1 "$work/commands")
  local files file folder unit command library patched="" libraries=""
  mapfile -t files < <(sed -n 's|^+++ b/||p' "$1")
  (cd "$root" && cp --parents -t "$2" "${files[@]}" && cd "$2" && git apply "$1") || return
  for file in "${files[@]}"; do
    if ! command=$(grep -m1 -- " -c .*/$file$" "$work/commands"); then
      # The library is one compilation unit, so its other files may have inlined the correct code. -fPIC forbids that.
      folder=$(cut -d/ -f1,2 <<<"$file")
      unit=$(grep -rlF --include='*_cxx.cxx' "/$file\"" "$folder/CMakeFiles") || return
      command=$(grep -m1 -- " -c .*/$unit$" "$work/commands") || return
      library=$work/${unit//\//_}.o
      [[ -n ${recompiled[$library]:-} ]] || compile "$command" "${command##* -c }" "$library" "-O1 -fPIC" || return
      recompiled[$library]=yes
      [[ $libraries == *"$library"* ]] || libraries+=" '$library'"
    fi
    compile "$command" "$2/$file" "$2/$file.o" -O1 || return
    patched+=" '$2/$file.o'"
  done
  eval "${link/ -o bin\/$program/ -Wl,--allow-multiple-definition $patched $libraries -o \'$2/$program\'}"
}
