using Grpc.Core;
using Grpc.Core.Interceptors;
using RaftKv.Client.Connections;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests;

/// <summary>Bursts of calls through one client.</summary>
public sealed class BurstTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task Callers_get_a_lock_in_order_and_only_a_few_have_a_key_at_once(Home home)
    {
        await using RaftKvClient client = TestClient.Connect($"{await homes.AddressAsync(home)}");
        LockOptions options = new() { TimeToLive = Homes.LeaseTime };
        List<int> served = [];

        await Task.WhenAll(Enumerable.Range(0, 100).Select(async caller =>
        {
            await using LockHandle held = await client.Locks.AcquireAsync("burst", options);
            served.Add(caller);
            Assert.InRange(await client.CountAsync(KeyRange.Prefix("burst/")), 1, 1 + WaiterConcurrencyLimiter.AdmittedWaitersMax);
        }));

        Assert.Equal(Enumerable.Range(0, 100), served);
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task Participants_of_a_barrier_that_share_leases_all_pass(Home home)
    {
        await using RaftKvClient client = TestClient.Connect($"{await homes.AddressAsync(home)}");
        WaitOptions options = new() { TimeToLive = Homes.LeaseTime };

        Task waiting = Task.WhenAll(Enumerable.Range(0, 149).Select(_ => client.Barriers.SignalAndWaitAsync("crowd", 150, options).AsTask()));
        await Until.True(async () => await client.CountAsync(KeyRange.Prefix("crowd/")) == 149, "all but one have arrived");
        RangeResult keys = await client.RangeAsync(KeyRange.Prefix("crowd/"));
        Assert.InRange(keys.Items.DistinctBy(static pair => pair.Lease).Count(), 1, WaiterConcurrencyLimiter.AdmittedWaitersMax + 2);
        Assert.False(waiting.IsCompleted);

        await Task.WhenAll(waiting, client.Barriers.SignalAndWaitAsync("crowd", 150, options).AsTask());
    }

    [Long]
    [Fact]
    public async Task Only_a_few_election_candidates_or_semaphore_callers_have_a_key_at_once()
    {
        await using RaftKvClient client = TestClient.Connect($"{await homes.AddressAsync(Home.Server)}");
        WaitOptions options = new() { TimeToLive = Homes.LeaseTime };

        await Task.WhenAll(Enumerable.Range(0, 100).Select(async caller =>
        {
            await using (await client.Semaphores.AcquireAsync("slots", 3, options))
                Assert.InRange(await client.CountAsync(KeyRange.Prefix("slots/")), 1, 3 + WaiterConcurrencyLimiter.AdmittedWaitersMax);
        }));
        await Task.WhenAll(Enumerable.Range(0, 100).Select(async caller =>
        {
            await foreach (Leadership _ in client.Elections.LeadAsync("candidates", default, options))
            {
                Assert.InRange(await client.CountAsync(KeyRange.Prefix("candidates/")), 1, 1 + WaiterConcurrencyLimiter.AdmittedWaitersMax);
                break;
            }
        }));
    }

    [Fact]
    public async Task A_renewal_shares_its_connection_with_no_other_request()
    {
        RaftKvClientOptions options = TestClient.Options($"{await homes.AddressAsync(Home.Server)}");
        List<RecordingChannel> channels = [];
        await using RaftKvClient client = new(options, Open, scheduler: null, metrics: null);
        long lease = (await client.Leases.GrantAsync(Homes.LeaseTime)).Id;
        await client.PutAsync("renewed", "", new PutOptions { Lease = lease });

        await client.Leases.KeepAliveAsync(lease);

        Assert.Equal(["LeaseKeepAlive"], Assert.Single(channels, static channel => channel.Methods.Contains("LeaseKeepAlive")).Methods);

        IGrpcChannel Open(Uri address, Action closed)
        {
            channels.Add(new RecordingChannel(new HttpGrpcChannel(address, options, closed)));
            return channels[^1];
        }
    }

    private sealed class RecordingChannel(IGrpcChannel channel) : Interceptor, IGrpcChannel
    {
        public List<string> Methods { get; } = [];

        public CallInvoker Invoker => channel.Invoker.Intercept(this);

        public Task ProbeAsync(CancellationToken cancellationToken) => channel.ProbeAsync(cancellationToken);

        public void Reconnect() => channel.Reconnect();

        public void Dispose() => channel.Dispose();

        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            ClientInterceptorContext<TRequest, TResponse> context, AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
        {
            Methods.Add(context.Method.Name);
            return continuation(context);
        }
    }
}
