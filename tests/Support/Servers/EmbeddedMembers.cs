using System.Net;
using RaftKv.Cli;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Tests.Support;

/// <summary>The stores of an application that has no code for operators, and <c>raftkv</c> with the variables that lead to them.</summary>
internal sealed class EmbeddedMembers : IAsyncDisposable
{
    public const string Secret = "what only members and operators know";

    private readonly TemporaryFolder _folder = new();
    private readonly Dictionary<NodeId, EndPoint> _initialMembers = [];

    public List<KeyValueStore> Stores { get; } = [];

    public Dictionary<string, string> Variables { get; } = new() { ["RAFTKV_SECRET"] = Secret };

    public string Folder => _folder.Path;

    public string? SharedSecret { get; init; } = Secret;

    public Func<int, ICertificateSource>? Certificates { get; init; }

    public bool ServesOperators { get; init; } = true;

    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(30);

    public string? PreviousSharedSecret { get; set; }

    public Func<int, string?>? Zone { get; init; }

    /// <summary>The log of all members.</summary>
    public LineLogger Log { get; } = new();

    public string? BackupEncryptionKey { get; init; }

    public string AddressOf(int member) => _initialMembers[new NodeId(member)].ToString()!;

    /// <summary>Founds the cluster. The tool is told of the first member only.</summary>
    public async Task<EmbeddedMembers> StartAsync(int count)
    {
        if (SharedSecret is not null)
            Requires.Tls();
        for (int member = 1; member <= count; member++)
            _initialMembers[new NodeId(member)] = new IPEndPoint(IPAddress.Loopback, TestServer.FreePort());
        Variables["RAFTKV_PEERS"] = AddressOf(1);
        await Task.WhenAll(Enumerable.Range(1, count).Select(member => OpenAsync(member, (IPEndPoint)_initialMembers[new NodeId(member)])));
        Stores.Sort((one, other) => one.Status.NodeId.Value.CompareTo(other.Status.NodeId.Value));
        await Until.True(() => Stores.All(store => store.Status.IsReady), "all members are ready");
        return this;
    }

    public async Task OpenAsync(int member, IPEndPoint address)
    {
        bool founds = _initialMembers.ContainsKey(new NodeId(member));
        KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(Folder, $"data-{member}"),
            NodeId = new NodeId(member),
            Listen = address,
            Members = founds ? _initialMembers : [],
            JoinsExisting = !founds,
            SharedSecret = SharedSecret,
            PreviousSharedSecret = PreviousSharedSecret,
            Zone = Zone?.Invoke(member),
            LoggerFactory = Log,
            Certificates = Certificates?.Invoke(member),
            ServesOperators = ServesOperators,
            BackupEncryptionKey = BackupEncryptionKey,
            LogSegmentBytes = 4 * 1024 * 1024,
            RequestTimeout = RequestTimeout,
        });
        lock (Stores)
            Stores.Add(store);
    }

    public async Task<(int ExitCode, string Output)> RunAsync(params string[] arguments)
    {
        using StringWriter output = new() { NewLine = "\n" };
        int exitCode = await CommandLine.RunAsync("raftkv", arguments, new Surroundings(output, output, Variables, CancellationToken.None));
        return (exitCode, output.ToString().TrimEnd());
    }

    /// <summary>Runs a command that has to succeed.</summary>
    public async Task<string> SucceedAsync(params string[] arguments)
    {
        (int exitCode, string output) = await RunAsync(arguments);
        Assert.True(exitCode == 0, $"raftkv {string.Join(' ', arguments)} ended with {exitCode}:\n{output}");
        return output;
    }

    /// <summary>Runs a command that has to fail with one line that has a text.</summary>
    public async Task FailAsync(string text, params string[] arguments)
    {
        (int exitCode, string output) = await RunAsync(arguments);
        Assert.Contains(text, Assert.Single(output.Split('\n')), StringComparison.Ordinal);
        Assert.Equal(1, exitCode);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Stores.Select(store => store.DisposeAsync().AsTask()));
        _folder.Dispose();
    }
}
