#compdef kvctl
# zsh completion for kvctl. kvctl lists the words (complete.h).

local line word expl ret=1
local -a lines described folders

lines=(${(f)"$(${(Q)words[1]/#\~\//$HOME/} __complete zsh "${words[1,CURRENT-1]} $QIPREFIX$PREFIX" 2>/dev/null)"})
case $lines[-1] in
files) _files; return ;;
directories) _files -/; return ;;
programs) _command_names -e; return ;;
esac
for line in "${(@)lines[1,-2]}"; do
    word=${line%%$'\t'*}
    if [[ $word == *[/:] ]]; then
        folders+=("$word")
    else
        # _describe takes NAME:HELP.
        word=${${word//\\/\\\\}//:/\\:}
        [[ $line != *$'\t'* ]] || word+=:${line#*$'\t'}
        described+=("$word")
    fi
done
_describe -t values kvctl described && ret=0
_wanted values expl kvctl compadd -S '' -a folders && ret=0
return ret
