using System.Diagnostics;

namespace RaftKv.Tests.Support;

/// <summary>Runs <c>raftkv</c> with calls of the system that fail, or at which it is killed.</summary>
internal static class Strace
{
    /// <summary>Finds the program; leaves the test out where it is not installed, or may not trace.</summary>
    public static async Task<string> RequireAsync()
    {
        string program = Programs.Require("strace");
        (int exitCode, string output) = await Programs.RunAsync(new ProcessStartInfo(program), ["-qq", "-e", "trace=none", "true"]);
        Assert.SkipWhen(exitCode != 0, $"strace may not trace here: {output}");
        return program;
    }

    /// <summary>The arguments before those of <c>raftkv</c>. Each thread counts its calls for itself.</summary>
    public static string[] Injecting(string calls, string what) =>
    [
        "-f", "-qq", "-o", "/dev/null", "-e", $"trace={calls}", "-e", $"inject={calls}:{what}",
        "dotnet", Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll"),
    ];
}
