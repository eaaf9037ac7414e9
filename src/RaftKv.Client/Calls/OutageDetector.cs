using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>Tells from the calls in flight whether others wait because of an outage, and not because of overload. Thread-safe.</summary>
internal sealed class OutageDetector(EndpointBalancer balancer)
{
    private readonly OptionalTimestamp _silentSince = new();
    private volatile Failure? _lastFailure;

    public void RecordAttempt()
    {
        if (!_silentSince.IsSet)
            _silentSince.SetToNowIfUnset(balancer.TimeProvider);
    }

    /// <summary>Records that a member with a leader has served or refused a call.</summary>
    public void RecordResponse()
    {
        _silentSince.Clear();
        _lastFailure = null;
    }

    public void RecordFailure(EndpointConnection connection, RpcException error, RaftKvError kind)
    {
        RecordAttempt();
        _lastFailure = new Failure(connection, error, kind);
    }

    /// <summary>Returns the error for a call that was never sent, or null if the cluster responds.</summary>
    public RaftKvException? FindOutage()
    {
        // A failure between two responses is no outage.
        if (_silentSince.Elapsed(balancer.TimeProvider) is not { } silence || silence < balancer.RequestTimeout / 10)
            return null;
        bool isSilent = silence >= balancer.RequestTimeout / 2;
        if (_lastFailure is { } last && (isSilent || balancer.Connections.All(static connection => connection.IsInBackoff)))
            return RetryingCallRunner.CreateException(last.Connection, last.Error, RetryClassifier.NotApplied(last.Kind), mayHaveBeenApplied: false);
        return isSilent ? CreateTimeoutError() : null;
    }

    /// <summary>Creates the error for a call that has no time left to be sent.</summary>
    public RaftKvException CreateTimeoutError()
    {
        string addresses = string.Join(", ", balancer.Connections.Select(static connection => connection.Address));
        return new RaftKvException($"{addresses}: The cluster did not respond before the deadline; nothing was changed.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Timeout,
        };
    }

    private sealed record Failure(EndpointConnection Connection, RpcException Error, RaftKvError Kind);
}
