using System.Text;
using System.Text.RegularExpressions;

namespace RaftKv.Etcd.Tests.Support;

/// <summary>
/// Commands for etcd's client, one a line, and what it answered with a real etcd. A line that begins with <c>*</c> is run in each format,
/// which is <c>{format}</c> within it; <c>+3</c> ends a command after three lines of output; <c>{lease}</c> and <c>{member}</c> stand for the
/// last that was made.
/// </summary>
internal sealed partial class Story(string name)
{
    private const string Mark = "> ";

    // Both servers derive the same ids from it and the token, and the member's is so high that any other stands before it in lists.
    private const string PeerUrl = "http://127.0.0.1:2380";

    private static readonly string[] Formats = ["simple", "json", "fields", "protobuf", "table"];

    /// <summary>How a server is started for a story.</summary>
    public static readonly string[] Flags =
        ["--bcrypt-cost=4", "--initial-cluster-token=story-1366", $"--initial-advertise-peer-urls={PeerUrl}", $"--initial-cluster=default={PeerUrl}"];

    public static IEnumerable<string> Names => Directory.GetFiles(Path.Combine(AppContext.BaseDirectory, "Stories"), "*.txt")
        .Select(Path.GetFileNameWithoutExtension).OfType<string>().Order(StringComparer.Ordinal);

    /// <summary>Runs the commands and tells what was typed and answered.</summary>
    public async Task<IReadOnlyList<string>> RunAsync(TestServer server)
    {
        List<string> steps = [];
        (string lease, string member) = ("", "");
        foreach (string line in File.ReadLines(Path.Combine(AppContext.BaseDirectory, "Stories", name + ".txt")).SelectMany(Expand))
        {
            Match count = Lines().Match(line);
            string command = line[count.Length..].Replace("{lease}", lease, StringComparison.Ordinal)
                .Replace("{member}", member, StringComparison.Ordinal).Replace("{port}", $"{server.Port}", StringComparison.Ordinal);
            string output = await Etcdctl.RunAsync(server, command, count.Success ? int.Parse(count.Groups[1].Value, null) : 0);
            lease = Made(LeaseId().Match(output), lease);
            member = Made(MemberId().Match(output), member);
            steps.Add($"{Mark}{line}\n{Response.Normalize(output, server)}");
        }
        return steps;
    }

    /// <summary>What etcd answered, when it was asked through a client of a version; null when that was never done.</summary>
    public IReadOnlyList<string>? Recorded(string version)
    {
        string file = Path.Combine(AppContext.BaseDirectory, "Stories", version, name + ".out");
        return File.Exists(file)
            ? [.. File.ReadAllText(file).Split('\n' + Mark).Select((step, at) => at == 0 ? step : Mark + step)]
            : null;
    }

    /// <summary>Keeps what etcd answered.</summary>
    public static void Record(string folder, string name, IEnumerable<string> steps)
    {
        Directory.CreateDirectory(folder);
        File.WriteAllText(
            Path.Combine(folder, name + ".out"), string.Join('\n', steps.Select(step => step.TrimEnd('\n'))) + "\n", new UTF8Encoding(false));
    }

    private static IEnumerable<string> Expand(string line) => line switch
    {
        "" or ['#', ..] => [],
        ['*', ' ', .. var command] => Formats.Select(format => $"{command.Replace("{format}", format, StringComparison.Ordinal)} -w {format}"),
        _ => [line],
    };

    private static string Made(Match match, string before) => match.Success ? match.Groups[1].Value : before;

    [GeneratedRegex(@"^\+(\d+) ")]
    private static partial Regex Lines();

    [GeneratedRegex("lease ([0-9a-f]{15,16}) granted")]
    private static partial Regex LeaseId();

    [GeneratedRegex("Member +([0-9a-f]+) added")]
    private static partial Regex MemberId();
}
