using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using RaftKv.Client.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Testing.Network;
using RaftKv.Watch;

namespace RaftKv.Client.Tests.Observers;

/// <summary>A member or a watch that cannot work says so, also if the code that handles its failure throws.</summary>
public sealed class FailingFaultHandlerTests
{
    private readonly BreakableClock _clock = new();
    private readonly MemoryNetwork _network = new();
    private volatile Exception? _transportFailure;

    [Fact]
    public Task A_member_faults_and_closes_if_its_transport_keeps_throwing() => BreakMemberAsync(new IOException("Broken."), breaksClock: false);

    [Fact]
    public Task A_member_faults_and_closes_if_the_exception_cannot_be_described() => BreakMemberAsync(new MuteException(), breaksClock: false);

    [Fact]
    public Task A_member_faults_and_closes_if_failing_its_requests_throws() => BreakMemberAsync(new IOException("Broken."), breaksClock: true);

    [Fact]
    public async Task A_watch_fails_if_its_loop_throws_and_a_later_watch_works()
    {
        await using TestServer server = await TestServer.StartAsync();
        await using RaftKvClient client = new(TestClient.Options(server.Url), channelFactory: null, _clock, metrics: null);
        long revision = (await client.PutAsync("key", "")).Revision;

        _clock.IsBroken = true;
        await Assert.ThrowsAsync<NotSupportedException>(FirstBatchAsync);
        _clock.IsBroken = false;

        Assert.Equal(revision, (await FirstBatchAsync()).Revision);

        Task<WatchBatch> FirstBatchAsync() => client.WatchAsync(KeyRange.Single("key"), new WatchOptions { FromRevision = revision })
            .FirstAsync().AsTask().WaitAsync(Until.WaitLimit, TimeProvider.System);
    }

    private async Task BreakMemberAsync(Exception transportFailure, bool breaksClock)
    {
        KeyValueStore[] stores = await Task.WhenAll(OpenAsync(1), OpenAsync(2));
        KeyValueStore store = stores[0];
        await store.PutAsync("key", "");
        await stores[1].DisposeAsync();
        // These calls wait, because the quorum is gone.
        Task[] calls = [store.PutAsync("a", "").AsTask(), store.PutAsync("b", "").AsTask()];

        _clock.IsBroken = breaksClock;
        _transportFailure = transportFailure;

        await Until.True(() => calls.All(static call => call.IsFaulted), "the calls have failed");
        await Until.True(() => store.Completion.IsFaulted, "the member has failed");
        _clock.IsBroken = false;
        Assert.False(store.Status.IsReady);
        Assert.Equal(RaftKvError.Faulted, (await Assert.ThrowsAsync<RaftKvException>(async () => await store.PutAsync("c", ""))).Error);
        await store.DisposeAsync().AsTask().WaitAsync(Until.WaitLimit, TimeProvider.System);
    }

    private async Task<KeyValueStore> OpenAsync(int id) => await KeyValueStore.OpenAsync(new KeyValueStoreOptions
    {
        Storage = new MemoryDirectory(),
        NodeId = new NodeId(id),
        Members = new NodeId[] { new(1), new(2) }.ToDictionary(static member => member, MemoryNetwork.AddressOf),
        TickInterval = TimeSpan.FromMilliseconds(20),
        RequestTimeout = 2 * Until.WaitLimit,
        LeaseReads = true,
        TimeProvider = _clock,
        OpenTransport = setup => BreakableTransport.Wrap(_network.Open(setup.NodeId, setup.Receiver, setup.Snapshots), () => _transportFailure),
    });

    private sealed class MuteException : Exception
    {
        public override string Message => throw new NotSupportedException();
    }

    private sealed class BreakableClock : TimeProvider
    {
        public bool IsBroken { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

        public override long GetTimestamp() => IsBroken ? throw new NotSupportedException("The clock is broken.") : base.GetTimestamp();
    }

    [SuppressMessage("Performance", "CA1852", Justification = "DispatchProxy derives from the class.")]
    private class BreakableTransport : DispatchProxy
    {
        private Func<MethodInfo, object?[]?, object?> _invoke = null!;

        private interface IClosableTransport : ITransport, IAsyncDisposable;

        public static ITransport Wrap(ITransport inner, Func<Exception?> getFailure)
        {
            ITransport proxy = Create<IClosableTransport, BreakableTransport>();
            ((BreakableTransport)proxy)._invoke = (method, args) => getFailure() is { } failure ? throw failure : method.Invoke(inner, args);
            return proxy;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => _invoke(targetMethod!, args);
    }
}
