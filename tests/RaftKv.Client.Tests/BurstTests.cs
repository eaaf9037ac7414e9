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
    public async Task Callers_get_a_lock_in_order_and_few_of_them_have_a_key(Home home)
    {
        await using RaftKvClient client = new($"{await homes.AddressAsync(home)}");
        LockOptions options = new() { TimeToLive = Homes.LeaseTime };
        List<int> served = [];

        await Task.WhenAll(Enumerable.Range(0, 100).Select(async caller =>
        {
            await using LockHandle held = await client.Locks.AcquireAsync("burst", options);
            served.Add(caller);
            Assert.InRange(await client.CountAsync(KeyRange.Prefix("burst/")), 1, 1 + Admission.AdmittedMax);
        }));

        Assert.Equal(Enumerable.Range(0, 100), served);
    }

    [Fact]
    public async Task A_renewal_shares_its_connection_with_no_other_request()
    {
        RaftKvClientOptions options = new() { EndPoints = $"{await homes.AddressAsync(Home.Server)}" };
        List<RecordingChannel> channels = [];
        await using RaftKvClient client = new(options, Open, scheduler: null, metrics: null);
        long lease = (await client.Leases.GrantAsync(Homes.LeaseTime)).Id;
        await client.PutAsync("renewed", "", new PutOptions { Lease = lease });

        await client.Leases.KeepAliveAsync(lease);

        Assert.Equal(["LeaseKeepAlive"], Assert.Single(channels, static channel => channel.Methods.Contains("LeaseKeepAlive")).Methods);

        IChannel Open(Uri address, Action closed)
        {
            channels.Add(new RecordingChannel(new HttpChannel(address, options, closed)));
            return channels[^1];
        }
    }

    private sealed class RecordingChannel(IChannel channel) : Interceptor, IChannel
    {
        public List<string> Methods { get; } = [];

        public CallInvoker Invoker => channel.Invoker.Intercept(this);

        public Task ProbeAsync(CancellationToken cancellationToken) => channel.ProbeAsync(cancellationToken);

        public void Dispose() => channel.Dispose();

        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            ClientInterceptorContext<TRequest, TResponse> context, AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
        {
            Methods.Add(context.Method.Name);
            return continuation(context);
        }
    }
}
