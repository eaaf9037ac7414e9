using System.Collections;
using System.CommandLine;
using System.CommandLine.Help;
using RaftKv.Cli.Importing;
using RaftKv.Cli.Live;
using RaftKv.Cli.Offline;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Snapshots;
using RaftKv.Cli.Takeover;
using RaftKv.Cli.Tools;
using RaftKv.Node.Start;
using RaftKv.Storage;

namespace RaftKv.Cli;

/// <summary>The operator commands, which are all commands except <c>serve</c>.</summary>
internal static class OperatorCommandRunner
{
    // The conventional exit codes: 1 for a failure, and 2 for a usage error.
    private const int FailureExitCode = 1;
    private const int UsageExitCode = 2;
    private const int InterruptedExitCode = 130;

    /// <summary>Lists the commands with their descriptions, for the usage text.</summary>
    public static IEnumerable<(string Name, string Text)> ListCommandDescriptions() =>
        CreateSilentRootCommand().Subcommands.Select(command => (command.Name, command.Description ?? ""));

    /// <summary>Runs the command that the first argument names.</summary>
    /// <returns>The process's exit code, or null if there is no such command.</returns>
    public static Task<int>? TryRun(string[] args, Surroundings environment)
    {
        RootCommand root = CreateRootCommand(new CommandOutputWriter(environment.Output, environment.Errors), environment.Variables);
        return root.Subcommands.Any(command => command.Name == args[0]) ? RunAsync(root, args, environment) : null;
    }

    private static async Task<int> RunAsync(RootCommand root, string[] args, Surroundings environment)
    {
        // A key, a value or the name of a queue may begin with @, which the parser would otherwise treat as a response file.
        ParserConfiguration? parserConfiguration = KeyCommands.CommandNames.Contains(args[0]) || args[0] == "queues"
            ? new() { ResponseFileTokenReplacer = null }
            : null;
        // The parser's default aliases include /h and /?, which are ordinary keys, values and paths.
        root.Options.Remove(root.Options.OfType<HelpOption>().Single());
        root.Options.Add(new HelpOption("--help", "-h", "-?"));
        ParseResult parsed = root.Parse(args, parserConfiguration);
        if ((CommandLineValidator.FindUnknownOptionError(parsed, args) ?? CommandLineValidator.FindHelpAmongArgumentsError(parsed)
            ?? CommandLineValidator.FindPathError(parsed)) is { } error)
        {
            environment.Errors.WriteLine(error);
            return UsageExitCode;
        }
        if (parsed.Errors.Count > 0)
        {
            Command command = parsed.CommandResult.Command;
            environment.Errors.WriteLine(command is { Subcommands.Count: > 0, Action: null }
                ? $"raftkv {command.Name} takes one of these commands: {string.Join(", ", command.Subcommands.Select(static sub => sub.Name))}."
                : CommandLineValidator.FindUnquotedSecretError(parsed)
                    ?? UrlRedactor.RedactAllUrls(CommandLineValidator.ReplaceTypeNames(parsed.Errors[0].Message)));
            return UsageExitCode;
        }
        try
        {
            InvocationConfiguration configuration = new()
            {
                Output = environment.Output,
                Error = environment.Errors,
                EnableDefaultExceptionHandler = false,
            };
            return await parsed.InvokeAsync(configuration, environment.Stop).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or RaftKvException or StorageException or UnauthorizedAccessException or SettingsException
            or InvalidRequestException or CompactedException or FutureRevisionException or InvalidDataException)
        {
            const string UnknownOutcomeNote = "The write may have happened.";
            bool needsOutcomeNote = e is RaftKvException { Outcome: WriteOutcome.Unknown }
                && !e.Message.Contains(UnknownOutcomeNote, StringComparison.Ordinal);
            environment.Errors.WriteLine(
                TerminalEscaper.Escape(needsOutcomeNote ? $"{e.Message} {UnknownOutcomeNote}" : DirectoryErrors.Describe(e), keepsLineBreaks: true));
            if (e.Message.Contains("user name is empty", StringComparison.Ordinal))
                environment.Errors.WriteLine("This cluster requires authentication: add --user name:password.");
            return FailureExitCode;
        }
        catch (OperationCanceledException)
        {
            return InterruptedExitCode;
        }
    }

    /// <summary>All commands, with no output.</summary>
    public static RootCommand CreateSilentRootCommand() =>
        CreateRootCommand(new CommandOutputWriter(TextWriter.Null, TextWriter.Null), new Hashtable());

    private static RootCommand CreateRootCommand(CommandOutputWriter output, IDictionary variables) => new("RaftKv")
    {
        StatusCommand.Create(output, new(variables)),
        DoctorCommand.Create(output, new(variables)),
        TopCommand.Create(output, new(variables)),
        MemberCommands.Create(output, new(variables)),
        MemberCommands.CreateMoveLeaderCommand(output, new(variables)),
        KeyCommands.CreateGetCommand(output, new(variables)),
        KeyCommands.CreateListCommand(output, new(variables)),
        PutCommand.Create(output, new(variables)),
        KeyCommands.CreateDeleteCommand(output, new(variables)),
        WatchCommand.Create(output, new(variables)),
        ImportCommand.Create(output, new(variables)),
        ReplicatedObjectCommands.Create(output, () => new(variables)),
        JobCommands.Create(output, () => new(variables)),
        PartitionCommands.Create(output, () => new(variables)),
        QueueCommands.Create(output, () => new(variables)),
        MaintenanceCommands.CreateCompactCommand(output, new(variables)),
        EraseCommand.Create(output, new(variables)),
        MaintenanceCommands.CreateDisarmCommand(output, new(variables)),
        MaintenanceCommands.CreateActivateFormatCommand(output, new(variables)),
        SnapshotCommands.Create(output, new(variables), new(variables)),
        ExportToEtcdCommand.Create(output, new(variables)),
        EtcdTakeoverDryRunCommand.Create(output, new(variables)),
        DiscardEtcdFilesCommand.Create(output),
        IntegrityCheckCommand.Create(output, new(variables)),
        InspectCommand.Create(output, new(variables)),
        SalvageCommand.Create(output, new(variables)),
        ForceNewClusterCommand.Create(output),
        BenchCommand.Create(output, new(variables)),
    };
}
