using RaftKv.Cli;

namespace RaftKv.Tests.Support;

/// <summary>Runs commands of <c>raftkv</c> within this process.</summary>
internal static class Tool
{
    public static async Task<(int ExitCode, string Output)> RunAsync(params string[] arguments)
    {
        using StringWriter output = new() { NewLine = "\n" };
        Surroundings around = new(output, output, new Dictionary<string, string>(), CancellationToken.None);
        int exitCode = await CommandLine.RunAsync("raftkv", arguments, around);
        return (exitCode, output.ToString());
    }

    /// <summary>Runs one that has to succeed.</summary>
    public static async Task<string> SucceedAsync(params string[] arguments)
    {
        (int exitCode, string output) = await RunAsync(arguments);
        Assert.True(exitCode == 0, $"raftkv {string.Join(' ', arguments)} ended with {exitCode}:\n{output}");
        return output;
    }
}
