using System.Text;

namespace RaftKv.Cli;

/// <summary>Dispatches the command line. If the program is invoked as <c>etcd</c>, it runs the server without a subcommand.</summary>
internal static class CommandLine
{
    // Computed on demand, so that it does not slow down a server's startup.
    private static string Usage => $"""
        Usage:
          raftkv serve [flags]      run a server that speaks the etcd v3 API
          raftkv serve --help       list the flags, which are the same as etcd's
          raftkv --version          print the version
        {string.Concat(OperatorCommandRunner.ListCommandDescriptions().Select(command => $"  raftkv {command.Name,-17}  {command.Text}\n"))}
        """;

    /// <summary>Runs a command.</summary>
    /// <param name="program">The name under which the program was invoked.</param>
    /// <param name="args">The arguments.</param>
    /// <param name="around">The output streams, the environment variables and the stop token.</param>
    /// <returns>The process's exit code.</returns>
    public static Task<int> RunAsync(string program, string[] args, Surroundings around)
    {
        // The runtime has replaced the bytes that are not UTF-8, so different arguments look the same. The argument may be a secret.
        if (Array.FindIndex(args, static arg => arg.EnumerateRunes().Contains(Rune.ReplacementChar)) is >= 0 and var index)
        {
            around.Errors.WriteLine($"Argument {index + 1} is not UTF-8, or contains the replacement character U+FFFD. Convert it to UTF-8. "
                + "To store other bytes, pass a key with --hex and a value with --file.");
            return Task.FromResult(2);
        }
        if (args is [("grpc-proxy" or "gateway") and var proxyCommand, ..])
        {
            around.Errors.WriteLine($"{proxyCommand} is not part of this program. Run etcd's, with this cluster's client URLs as its --endpoints.");
            return Task.FromResult(2);
        }
        if (Path.GetFileNameWithoutExtension(program) == "etcd")
            return ServeCommand.RunAsync(args, around);
        switch (args.FirstOrDefault())
        {
            case "serve":
                return ServeCommand.RunAsync(args[1..], around);
            case "version" or "help" when args[1..].FirstOrDefault(arg => arg is ['-', ..] and not ("--help" or "-h")) is { } option:
                around.Errors.WriteLine($"raftkv {args[0]} has no option {option}.");
                return Task.FromResult(2);
            case "--version" or "-version" or "version":
                around.Output.Write(VersionText.Format(around.Variables["ETCD_STATED_VERSION"] as string));
                return Task.FromResult(0);
            case "--help" or "-help" or "-h" or "help":
                around.Output.Write(Usage);
                return Task.FromResult(0);
            case null:
                around.Errors.Write(Usage);
                return Task.FromResult(2);
            case not null when OperatorCommandRunner.TryRun(args, around) is { } run:
                return run;
            case { } unknownCommand:
                around.Errors.WriteLine(
                    $"There is no command {unknownCommand}.{(unknownCommand.StartsWith('-') ? " Put options after the command." : "")}");
                around.Errors.Write(Usage);
                return Task.FromResult(2);
        }
    }
}
