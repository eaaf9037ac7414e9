using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using RaftKv.Backups;

namespace RaftKv.Cli.Tools;

/// <summary>Finds mistakes that the command-line parser accepts, for every command.</summary>
internal static class CommandLineValidator
{
    private const string DashAdvice = "To pass an argument that begins with a dash, put -- before it.";

    private static readonly string[] PathOptionNames = ["--data-dir", "--wal-dir", "--output", "--file", "file"];

    private static readonly string[] SecretOptionNames = ["--secret", "--secret-file", "--user", "--key"];

    // Negative numbers, a lone dash, PEM blocks and YAML documents are values.
    private static readonly Regex OptionNamePattern = new(@"^(--?[A-Za-z][\w.-]*)(=|:|\z)");

    /// <summary>Detects unknown options, which the parser would accept as a key, a value or a file name.</summary>
    /// <returns>The message, or null if all options are known.</returns>
    public static string? FindUnknownOptionError(ParseResult parsed, string[] args)
    {
        Command command = parsed.CommandResult.Command;
        Token? previousToken = null;
        foreach (Token token in parsed.Tokens.TakeWhile(token => token.Type != TokenType.DoubleDash))
        {
            // Skip the values of options, which may begin with a dash, as in the password -abc. The value in --name=value is skipped too, because it
            // is not a separate element of args.
            bool isOptionValue = previousToken is { Type: TokenType.Option } && !token.Value.StartsWith("--", StringComparison.Ordinal)
                && command.Options.Any(option => option.Name == previousToken.Value && option.Arity.MinimumNumberOfValues > 0);
            if (token.Type == TokenType.Argument && !isOptionValue && args.Contains(token.Value)
                && OptionNamePattern.Match(token.Value) is { Success: true } optionMatch)
            {
                return $"{FullCommandName(parsed.CommandResult)} has no option {optionMatch.Groups[1].Value}; --help lists its options. "
                    + DashAdvice;
            }
            previousToken = token;
        }
        return null;
    }

    /// <summary>Detects a value such as <c>-h</c>, for which the parser would print the help and report success.</summary>
    /// <returns>The message, or null unless the command has both arguments and a request for help.</returns>
    public static string? FindHelpAmongArgumentsError(ParseResult parsed) =>
        parsed.Action is HelpAction && parsed.CommandResult.Children.OfType<ArgumentResult>().Any(static argument => argument.Tokens.Count > 0)
            ? $"Nothing was done, because an argument asks for help. For the help, run {FullCommandName(parsed.CommandResult)} --help. {DashAdvice}"
            : null;

    /// <summary>
    /// Detects paths that would be misread: an unexpanded tilde, as in <c>--data-dir=~/data</c>, or a bucket URL outside the snapshot commands.
    /// </summary>
    /// <returns>The message, or null if all paths are valid.</returns>
    public static string? FindPathError(ParseResult parsed)
    {
        Command command = parsed.CommandResult.Command;
        bool isSnapshotCommand = parsed.CommandResult.Parent is CommandResult { Command.Name: "snapshot" };
        string? ValidatePath(string name, string path) =>
            isSnapshotCommand && name == "file" && BucketUrlResolver.IsBucketUrl(path)
                ? BucketUrlResolver.GetValidationError(name, path)
                : LocalPathValidator.FindErrorUnlessExists(name, path);
        return command.Options.Concat<Symbol>(command.Arguments).Where(symbol => PathOptionNames.Contains(symbol.Name))
            .Select(symbol => parsed.GetResult(symbol) is { Tokens: [.., var path] } ? ValidatePath(symbol.Name, path.Value) : null)
            .FirstOrDefault(error => error is not null);
    }

    /// <summary>If the command line has a secret, reports an extra argument without quoting it, because it may be part of the secret.</summary>
    /// <returns>The message, or null if there is no such argument.</returns>
    public static string? FindUnquotedSecretError(ParseResult parsed) =>
        parsed.UnmatchedTokens.Count > 0 && parsed.Tokens.FirstOrDefault(token => SecretOptionNames.Contains(token.Value)) is { } option
            ? $"{FullCommandName(parsed.CommandResult)} has too many arguments. If the value of {option.Value} contains spaces, put it in quotes."
            : null;

    /// <summary>Makes it a usage error to give both of two options that contradict each other.</summary>
    public static void AllowOnlyOne(Command command, Option first, Option second) => command.Validators.Add(result =>
    {
        if (result.GetResult(first) is { Implicit: false } && result.GetResult(second) is { Implicit: false })
            result.AddError($"Give either {first.Name} or {second.Name}, not both.");
    });

    /// <summary>Replaces the .NET type in the parser's message about an invalid number.</summary>
    public static string ReplaceTypeNames(string message) =>
        Regex.Replace(message, @"expected type 'System\.(Nullable`1\[System\.)?Int(32|64)\]?'", "a whole number");

    private static string FullCommandName(CommandResult command) =>
        command.Parent is CommandResult parent ? $"{FullCommandName(parent)} {command.Command.Name}" : "raftkv";
}
