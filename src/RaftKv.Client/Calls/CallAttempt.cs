using Grpc.Core;
using RaftKv.Client.Connections;

namespace RaftKv.Client.Calls;

/// <summary>The kind of a request, which determines whether it may be retried.</summary>
internal enum CallRetryKind : byte
{
    /// <summary>A read that any member serves from its local state.</summary>
    LocalRead,

    /// <summary>A read that needs a leader.</summary>
    Read,

    /// <summary>Renews a lease. It is retried like a read, but does not wait for a probe, which may be stuck behind other requests.</summary>
    LeaseRenewal,

    /// <summary>A write that may be retried even if its outcome is unknown. The caller knows how to interpret the response to a retry.</summary>
    RetryableWrite,

    /// <summary>A write that is retried only if it was definitely not applied.</summary>
    Write,
}

/// <summary>One attempt of a request.</summary>
/// <param name="Endpoint">The endpoint to call.</param>
/// <param name="Options">The call's headers and cancellation token.</param>
/// <param name="MayBeDuplicate">Whether an earlier attempt may have been applied.</param>
internal readonly record struct CallAttempt(EndpointConnection Endpoint, CallOptions Options, bool MayBeDuplicate)
{
    /// <summary>The timestamp at which the attempt began.</summary>
    public long StartedAt { get; init; }

    /// <summary>How long the client waits for this attempt.</summary>
    public TimeSpan Timeout { get; init; }

    /// <summary>Returns the time until the attempt times out, and at least a millisecond.</summary>
    public TimeSpan RemainingTime(TimeProvider time) =>
        TimeSpan.FromTicks(Math.Max(TimeSpan.TicksPerMillisecond, (Timeout - time.GetElapsedTime(StartedAt)).Ticks));
}
