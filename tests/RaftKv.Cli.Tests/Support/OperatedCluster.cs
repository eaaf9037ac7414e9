using RaftKv.Client;

namespace RaftKv.Cli.Tests.Support;

/// <summary>A store of any kind that <c>raftkv</c> can reach, for tests of the commands that must behave the same on all.</summary>
internal sealed class OperatedCluster(IKeyValueStore store, Dictionary<string, string> variables, params IAsyncDisposable[] owned) : IAsyncDisposable
{
    public const string Application = "application";
    public const string Server = "server";
    public const string Etcd = "etcd";
    public const string LastReleasedServer = "server of the last release";

    private readonly TemporaryFolder _folder = new();

    public IKeyValueStore Store => store;

    public Dictionary<string, string> Variables => variables;

    public static async Task<OperatedCluster> StartAsync(string kind, params string[] serverFlags)
    {
        if (kind == Application)
        {
            EmbeddedMembers members = await new EmbeddedMembers().StartAsync(1);
            return new OperatedCluster(members.Stores[0], members.Variables, members);
        }
        TestServer server = await (kind switch
        {
            Etcd => TestServer.StartEtcdAsync(Programs.Require("etcd"), serverFlags),
            LastReleasedServer => TestServer.StartReleasedAsync(Requires.Release(), serverFlags),
            _ => TestServer.StartAsync(serverFlags),
        });
        RaftKvClient client = new(server.Url);
        return new OperatedCluster(client, new() { ["RAFTKV_ENDPOINTS"] = server.Url }, client, server);
    }

    /// <summary>Writes a file, and returns its path.</summary>
    public string WriteFile(byte[] content)
    {
        string path = Path.Combine(_folder.Path, Path.GetRandomFileName());
        File.WriteAllBytes(path, content);
        return path;
    }

    public string WriteFile(string content) => WriteFile(System.Text.Encoding.UTF8.GetBytes(content));

    public Task<int> RunAsync(TextWriter output, string[] arguments, CancellationToken stop) =>
        CommandLine.RunAsync("raftkv", arguments, new Surroundings(output, output, variables, stop));

    /// <summary>Runs a command that has to end with an exit code, and returns what it printed.</summary>
    public async Task<string> RunAsync(int exitCode, params string[] arguments)
    {
        using StringWriter output = new() { NewLine = "\n" };
        int ended = await RunAsync(output, arguments, CancellationToken.None);
        Assert.True(ended == exitCode, $"raftkv {string.Join(' ', arguments)} ended with {ended}:\n{output}");
        return output.ToString().TrimEnd();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable resource in owned)
            await resource.DisposeAsync();
        _folder.Dispose();
    }
}
