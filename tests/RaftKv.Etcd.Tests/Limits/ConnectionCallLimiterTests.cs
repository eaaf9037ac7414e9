using Grpc.Core;
using RaftKv.Etcd.Calls;

namespace RaftKv.Etcd.Tests;

/// <summary>Source: <see cref="ConnectionCallLimiter"/>.</summary>
public sealed class ConnectionCallLimiterTests
{
    [Fact]
    public void A_connection_at_its_limit_is_refused_until_a_call_ends_and_others_are_served()
    {
        ConnectionCallLimiter limiter = new();
        ConnectionCallLimiter.Permit[] permits =
            [.. Enumerable.Range(0, ConnectionCallLimiter.CallsPerConnectionMax).Select(_ => limiter.Enter("busy"))];

        Assert.Equal(StatusCode.ResourceExhausted, Assert.Throws<RpcException>(() => limiter.Enter("busy")).StatusCode);
        limiter.Enter("other").Dispose();
        permits[0].Dispose();
        limiter.Enter("busy").Dispose();
    }
}
