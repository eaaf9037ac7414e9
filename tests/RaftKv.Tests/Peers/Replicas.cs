using System.Collections.Concurrent;
using System.Net;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Tests.Peers;

/// <summary>Stores in this process that find each other by a source of peers, which shows the addresses of those that run, as DNS would.</summary>
internal sealed class Replicas : IPeerSource, IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly ConcurrentDictionary<int, ReservedPort> _ports = new();
    private readonly ConcurrentDictionary<string, (KeyValueStore Store, int Location)> _running = new();
    private readonly ConcurrentDictionary<string, LineLogger> _logs = new();

    /// <summary>Places that discovery shows although nobody runs there.</summary>
    public int[] Stale { get; set; } = [];

    /// <summary>Whether discovery fails.</summary>
    public bool IsDown { get; set; }

    public string ClusterId { get; set; } = "orders";

    public bool MayFound { get; set; } = true;

    public int Voters { get; set; } = 3;

    public string? Secret { get; set; }

    public string? PreviousSecret { get; set; }

    public ICertificateSource? Certificates { get; set; }

    public KeyValueStore this[string name] => _running[name].Store;

    public string[] Names => [.. _running.Keys.Order()];

    /// <summary>The log lines of all replicas.</summary>
    public IEnumerable<string> Lines => _logs.Values.SelectMany(static log => log.Lines);

    public string DirectoryOf(string name) => Path.Combine(_folder.Path, name);

    public IPEndPoint AddressOf(int location) => _ports.GetOrAdd(location, static _ => new ReservedPort()).Address;

    public Task<IReadOnlyList<EndPoint>> FindAsync(CancellationToken cancellationToken) => IsDown
        ? throw new InvalidOperationException("The registry is down.")
        : Task.FromResult<IReadOnlyList<EndPoint>>([.. _running.Values.Select(static one => one.Location).Concat(Stale).Select(AddressOf)]);

    /// <summary>Starts a replica on the directory of its name, at the address of a place.</summary>
    public async Task<KeyValueStore> StartAsync(string name, int location)
    {
        if (Secret is not null)
            Requires.Tls();
        KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = DirectoryOf(name),
            ClusterId = ClusterId,
            PeerSource = this,
            ListenSocket = _ports.GetOrAdd(location, static _ => new ReservedPort()).Bind(),
            MayFound = MayFound,
            Voters = Voters,
            SharedSecret = Secret,
            PreviousSharedSecret = PreviousSecret,
            Certificates = Certificates,
            TickInterval = TimeSpan.FromMilliseconds(30),
            RequestTimeout = TimeSpan.FromSeconds(1),
            StopTimeout = TimeSpan.FromSeconds(1),
            LogSegmentBytes = 64 * 1024,
            LoggerFactory = _logs[name] = new LineLogger(),
        });
        _running[name] = (store, location);
        return store;
    }

    /// <summary>Starts a, b and c at the places 1 to 3, and writes <c>key</c>.</summary>
    public async Task FoundAsync()
    {
        await Task.WhenAll(StartAsync("a", 1), StartAsync("b", 2), StartAsync("c", 3));
        await PutAsync("a", "key", "value");
        await UntilOneClusterAsync();
    }

    public Task StopAsync(params string[] names) => Task.WhenAll(names.Select(async name =>
    {
        if (_running.TryRemove(name, out (KeyValueStore Store, int) one))
            await one.Store.DisposeAsync();
    }));

    public Task PutAsync(string name, string key, string value) => Patient.QueryAsync(() => this[name].PutAsync(key, value));

    public async Task<string?> GetAsync(string name, string key) => (await Patient.QueryAsync(() => this[name].GetAsync(key)))?.ValueText;

    /// <summary>Until each that runs has a leader, and all that run on record at their addresses.</summary>
    public Task UntilOneClusterAsync() => Until.True(
        () => _running.Values.All(one => one.Store.Leader is not null && _running.Values.All(other => one.Store.Members.List()
            .Any(member => member.NodeId == other.Store.Status.NodeId && AddressOf(other.Location).Equals(member.Address)))),
        "all replicas are members");

    public async Task<string> LeaderAsync()
    {
        string? leader = null;
        await Until.True(() => (leader = Names.FirstOrDefault(name => this[name].Status.Role == Role.Leader)) is not null, "one leads");
        return leader!;
    }

    /// <summary>Waits for a line of a replica's log that has all the parts, and returns it.</summary>
    public async Task<string> ReportsAsync(string name, params string[] parts)
    {
        bool Fits(string line) => parts.All(part => line.Contains(part, StringComparison.Ordinal));
        await Until.True(() => _logs[name].Lines.Any(Fits), $"{name} says '{string.Join("', '", parts)}'");
        return _logs[name].Lines.First(Fits);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync(Names);
        foreach ((string name, LineLogger log) in _logs)
            TestContext.Current.TestOutputHelper?.WriteLine($"--- {name}\n{string.Join('\n', log.Lines.TakeLast(40))}");
        foreach (ReservedPort port in _ports.Values)
            port.Dispose();
        _folder.Dispose();
    }
}
