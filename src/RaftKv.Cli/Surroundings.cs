using System.Collections;

namespace RaftKv.Cli;

/// <summary>The environment in which a command runs.</summary>
/// <param name="Output">The standard output, for results.</param>
/// <param name="Errors">The standard error stream, for the log and error messages.</param>
/// <param name="Variables">The environment variables.</param>
/// <param name="Stop">Stops the command, as a signal does.</param>
internal sealed record Surroundings(TextWriter Output, TextWriter Errors, IDictionary Variables, CancellationToken Stop)
{
    /// <summary>Replaces a server's request timeout in tests. As in etcd, no flag sets it apart from the election timeout.</summary>
    internal TimeSpan? ServerRequestTimeout { get; init; }

    /// <summary>Returns the environment of the current process.</summary>
    public static Surroundings OfProcess() =>
        new(StandardStreams.Output, StandardStreams.Errors, Environment.GetEnvironmentVariables(), CancellationToken.None);
}
