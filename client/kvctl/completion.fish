# fish completion for kvctl. kvctl lists the words (complete.h).

function __kvctl_complete
    set -l words (commandline -opc)
    set -l program (string replace -r '^~/' "$HOME/" -- $words[1])
    set -l token (commandline -ct)
    set -l lines ($program __complete fish "$(string escape -- $words | string join ' ') $token" 2>/dev/null)
    switch "$lines[-1]"
        case files
            __fish_complete_path $token
        case directories
            __fish_complete_directories $token
        case programs
            __fish_complete_command
        case words
            string join \n -- $lines[1..-2]
    end
end

complete -c kvctl -f -a '(__kvctl_complete)'
