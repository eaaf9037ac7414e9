using System.IO.Pipelines;
using System.Net;
using System.Threading.Channels;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Tests;

/// <summary>Source: <see cref="IConnectionProvider"/>. Members over pipes in memory, which misbehave when they are told to.</summary>
public sealed class ConnectionProviderTests
{
    private const string Secret = "a secret of all replicas";

    public enum Fault
    {
        None,
        StreamThrows,
        StreamHangs,
        StreamBlocks,
        ProviderThrows,
        ProviderHangs,
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("./member-#.sock")]
    [InlineData("/run/raftkv/a-directory-whose-name-is-longer-than-any-label-of-a-host-name/member-#")]
    [InlineData("member..#")]
    [InlineData("/run/member-#")]
    [Long, Slow]
    public async Task Members_with_a_secret_connect_whether_or_not_their_addresses_are_host_names(string host)
    {
        await using Cluster cluster = await Cluster.StartAsync(host: host);

        await Until.True(() => cluster.Stores[0].Leader is not null || cluster.Log.Lines.Any(IsNameError), "the members have connected");

        Assert.DoesNotContain(cluster.Log.Lines, IsNameError);
        await cluster.Stores[0].PutAsync("k", "v", cancellationToken: Token);

        static bool IsNameError(string line) => line.Contains("IDN", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Fault.StreamThrows, "its stream failed: the cable is cut")]
    [InlineData(Fault.StreamHangs, "nothing was received from it")]
    [InlineData(Fault.StreamBlocks, "nothing was received from it")]
    [Long, Slow]
    public async Task A_leader_whose_streams_fail_logs_the_reason_and_loses_no_acknowledged_write(Fault fault, string words)
    {
        await using Cluster cluster = await Cluster.StartAsync();
        await cluster.Stores[0].PutAsync("before", "v", cancellationToken: Token);
        int leader = (int)(await cluster.Stores[0].WaitForLeaderAsync(Token)).Value - 1;

        cluster.Providers[leader].Fault = fault;
        await cluster.UntilReportedAsync(words);
        long revision = (await cluster.Stores[(leader + 1) % 3].PutAsync("meanwhile", "v", cancellationToken: Token)).Revision;
        cluster.Providers[leader].Mend();

        foreach (KeyValueStore store in cluster.Stores)
        {
            Assert.NotNull(await store.GetAsync("before", cancellationToken: Token));
            Assert.Equal(revision, (await store.GetAsync("meanwhile", cancellationToken: Token))?.ModRevision);
        }
    }

    [Long]
    [Fact]
    public async Task A_provider_that_throws_is_logged_once_and_retried()
    {
        await using Cluster cluster = await Cluster.StartAsync(Fault.ProviderThrows);
        await cluster.UntilReportedAsync("no line to member-2");
        await Until.True(() => cluster.Providers[0].Accepts > 3, "it accepts again");

        cluster.Providers[0].Mend();

        await cluster.Stores[0].PutAsync("k", "v", cancellationToken: Token);
        Assert.Single(cluster.Log.Lines, line => line.Contains("nobody answers the door", StringComparison.Ordinal));
    }

    // The cases run together, because in each the other members wait a minute for the hanging one before they bootstrap.
    [Long, Slow]
    [Fact]
    public async Task A_provider_that_hangs_and_ignores_cancellation_does_not_block_shutdown()
    {
        await Task.WhenAll(StopAsync(Fault.ProviderHangs), StopAsync(Fault.StreamHangs));

        static async Task StopAsync(Fault fault)
        {
            await using Cluster cluster = await Cluster.StartAsync(fault);
            await cluster.Stores[1].PutAsync("k", "v", cancellationToken: Token);

            await cluster.Stores[0].DisposeAsync().AsTask().WaitAsync(Until.WaitLimit, Token);

            Assert.True(cluster.Stores[0].Completion.IsCompletedSuccessfully, $"{fault}");
        }
    }

    [Fact]
    public void Settings_that_conflict_with_a_connection_provider_are_reported()
    {
        Provider provider = new([]);
        IPEndPoint location = new(IPAddress.Loopback, 7001);

        string Mistake(KeyValueStoreOptions options) => Assert.Single(options.FindMistakes());

        KeyValueStoreOptions listening = new() { DataDirectory = "d", Connections = provider, SharedSecret = Secret, Listen = location };
        KeyValueStoreOptions joining = new() { DataDirectory = "d", Connections = provider, SharedSecret = Secret, JoinThrough = location };

        Assert.Contains("leave Listen", Mistake(listening), StringComparison.Ordinal);
        Assert.Contains("needs Address", Mistake(joining), StringComparison.Ordinal);
        Assert.Contains(
            "set SharedSecret", Mistake(new() { DataDirectory = "d", Connections = provider, Peers = $"{location}" }), StringComparison.Ordinal);
    }

    private sealed class Cluster : IAsyncDisposable
    {
        public List<Provider> Providers { get; } = [];

        public List<KeyValueStore> Stores { get; } = [];

        public LineLogger Log { get; } = new();

        public static async Task<Cluster> StartAsync(Fault ofFirst = Fault.None, string host = "member-#")
        {
            Requires.Tls();
            Cluster cluster = new();
            cluster.Providers.AddRange(Enumerable.Range(0, 3).Select(_ => new Provider(cluster.Providers)));
            cluster.Providers[0].Fault = ofFirst;
            for (int id = 1; id <= 3; id++)
            {
                cluster.Stores.Add(await KeyValueStore.OpenAsync(new KeyValueStoreOptions
                {
                    Storage = new MemoryDirectory(),
                    NodeId = new NodeId(id),
                    Members = Enumerable.Range(1, 3).ToDictionary(
                        member => new NodeId(member), EndPoint (member) => new DnsEndPoint(host.Replace('#', (char)('0' + member)), member)),
                    Connections = cluster.Providers[id - 1],
                    SharedSecret = Secret,
                    RequestTimeout = Until.WaitLimit,
                    StopTimeout = TimeSpan.FromSeconds(0.2),
                    LoggerFactory = cluster.Log,
                }));
            }
            return cluster;
        }

        public Task UntilReportedAsync(string words) =>
            Until.True(() => Log.Lines.Any(line => line.Contains(words, StringComparison.Ordinal)), $"the log says '{words}'");

        public async ValueTask DisposeAsync()
        {
            Providers.ForEach(provider => provider.Mend());
            await Task.WhenAll(Stores.Select(store => store.DisposeAsync().AsTask()));
        }
    }

    private sealed class Provider(List<Provider> all) : IConnectionProvider
    {
        private readonly Channel<MemberConnection> _arrived = Channel.CreateUnbounded<MemberConnection>();
        private readonly TaskCompletionSource _repaired = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _blocked;

        public Fault Fault { get; set; }

        public int Accepts { get; private set; }

        public void Mend()
        {
            Fault = Fault.None;
            _repaired.TrySetResult();
        }

        public async ValueTask<MemberConnection> DialAsync(EndPoint address, CancellationToken cancellationToken)
        {
            DnsEndPoint name = (DnsEndPoint)address;
            await MisbehaveAsync($"no line to {name.Host}");
            (Pipe there, Pipe back, Provider other) = (new Pipe(), new Pipe(), all[name.Port - 1]);
            other._arrived.Writer.TryWrite(new MemberConnection(new PipeEnd(other, there.Reader.AsStream(), back.Writer.AsStream())));
            return new MemberConnection(new PipeEnd(this, back.Reader.AsStream(), there.Writer.AsStream()));
        }

        public async ValueTask<MemberConnection> AcceptAsync(CancellationToken cancellationToken)
        {
            Accepts++;
            await MisbehaveAsync("nobody answers the door");
            return await _arrived.Reader.ReadAsync(cancellationToken);
        }

        public Task BeforeTransferAsync()
        {
            // One call only: the pool is also that of other tests.
            if (Fault == Fault.StreamBlocks && Interlocked.Increment(ref _blocked) == 1)
                _repaired.Task.Wait(Token);
            return Fault == Fault.StreamThrows ? throw new InvalidOperationException("the cable is cut")
                : Fault == Fault.StreamHangs ? _repaired.Task : Task.CompletedTask;
        }

        private Task MisbehaveAsync(string words) =>
            Fault == Fault.ProviderThrows ? throw new InvalidOperationException(words)
                : Fault == Fault.ProviderHangs ? _repaired.Task : Task.CompletedTask;
    }

    private sealed class PipeEnd(Provider owner, Stream input, Stream output) : MemoryStream
    {
        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            await owner.BeforeTransferAsync();
            return await input.ReadAsync(buffer, cancellationToken);
        }

        public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            await owner.BeforeTransferAsync();
            await output.WriteAsync(buffer, cancellationToken);
        }

        public override async ValueTask DisposeAsync()
        {
            await owner.BeforeTransferAsync();
            await output.DisposeAsync();
            await input.DisposeAsync();
            await base.DisposeAsync();
        }
    }
}
