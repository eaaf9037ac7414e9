using RaftKv.Node.Limits;

namespace RaftKv.Calls;

/// <summary>The request timeout of a member or a client.</summary>
/// <param name="TimeProvider">The clock.</param>
/// <param name="Duration">How long a call may take.</param>
/// <param name="FindOutage">Returns why no request can be served now, or null if no reason is known.</param>
internal sealed record CallTimeout(TimeProvider TimeProvider, TimeSpan Duration, Func<RaftKvException?>? FindOutage = null)
{
    /// <summary>Starts the deadline of a call.</summary>
    public StoreCallDeadline StartDeadline() => new(this, TimeProvider.GetTimestamp());

    /// <summary>Returns the deadline of an admitted call, which includes its wait.</summary>
    public StoreCallDeadline DeadlineOf(AdmissionTicket ticket) => new(this, ticket.StartedAt);

    /// <summary>Creates the error for a call whose deadline has passed.</summary>
    public RaftKvException CreateTimeoutError(WriteOutcome outcome) => outcome == WriteOutcome.Unknown
        ? new RaftKvException("The deadline passed; the write may still happen.", outcome) { Error = RaftKvError.Timeout }
        : FindOutage?.Invoke()
            ?? new RaftKvException("The cluster did not respond before the deadline; nothing was changed.", outcome) { Error = RaftKvError.Timeout };
}
