using System.Diagnostics;

namespace RaftKv.Etcd.Tests.Support;

/// <summary>Scripts that use the clients for Python and Node.</summary>
internal static class ClientScript
{
    private const int NotInstalled = 77;

    // Debian's own Python has Debian's packages.
    private static string Python => File.Exists("/usr/bin/python3") ? "/usr/bin/python3" : Programs.Require("python3");

    /// <summary>Runs one, which has to succeed, and returns its output; leaves the test out where its client is not installed.</summary>
    public static async Task<string> RunAsync(string script, params string[] arguments)
    {
        string program = Path.GetExtension(script) == ".py" ? Python : Programs.Require("node");
        string path = Path.Combine(AppContext.BaseDirectory, "Scripts", script);
        (int exitCode, string output) = await Programs.RunAsync(new ProcessStartInfo(program), [path, .. arguments]);
        Assert.SkipWhen(exitCode == NotInstalled, $"The client of {script} is not installed.");
        Assert.True(exitCode == 0, output);
        return output;
    }
}
