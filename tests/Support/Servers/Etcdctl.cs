using System.Diagnostics;
using System.Text;
using System.Text.RegularExpressions;

namespace RaftKv.Tests.Support;

/// <summary>Runs etcd's own client.</summary>
internal static partial class Etcdctl
{
    /// <summary>Runs a command line as one would type it; quotes hold words together, and what follows <c>&lt;</c> is its input.</summary>
    /// <param name="server">The server that it asks.</param>
    /// <param name="line">The command line, without the program's name.</param>
    /// <param name="lines">After how many lines of output it is ended; 0 lets it run to its end.</param>
    public static async Task<string> RunAsync(TestServer server, string line, int lines = 0)
    {
        string[] parts = line.Split(" < ", 2);
        string[] words = [.. Word().Matches(parts[0]).Select(match => match.Value.Trim('\''))];
        string input = parts.Length > 1 ? parts[1].Replace("|", "\n", StringComparison.Ordinal) : "";
        // Each byte a character, since not all formats are text.
        ProcessStartInfo start = new(Programs.Require("etcdctl")) { StandardOutputEncoding = Encoding.Latin1 };
        string[] arguments = [$"--endpoints=127.0.0.1:{server.Port}", "--command-timeout=60s", "--dial-timeout=60s", .. words];
        if (lines > 0)
            return await Programs.ReadLinesAsync(start, arguments, lines);
        (int exitCode, string output) = await Programs.RunAsync(start, arguments, input);
        return exitCode == 0 ? output : $"{output}exit {exitCode}\n";
    }

    /// <summary>The version of the client, such as <c>3.4</c>: versions write some answers differently.</summary>
    public static async Task<string> VersionAsync()
    {
        (int _, string output) = await Programs.RunAsync("etcdctl", "", "version");
        return string.Join('.', output.Split('\n')[0].Split(' ')[^1].Split('.')[..2]);
    }

    [GeneratedRegex(@"'[^']*'|\S+")]
    private static partial Regex Word();
}
