using System.CommandLine;
using RaftKv.Hosting;

namespace RaftKv.Cli.Live;

/// <summary>The option that selects one application's jobs and queues on a shared server.</summary>
internal static class WorkPrefixOption
{
    private const string Name = "--work-prefix";

    public static Option<string?> Create() =>
        new(Name) { Description = $"the prefix that the application passes to UseWorkPrefix; default {WorkPrefix.DefaultValue}" };

    /// <exception cref="IOException">The prefix is invalid.</exception>
    public static string? ValueIn(ParseResult parsed) =>
        parsed.GetValue<string?>(Name) is not { } prefix ? null
        : WorkPrefix.FindValidationError(prefix) is { } problem ? throw new IOException(problem)
        : prefix;
}
