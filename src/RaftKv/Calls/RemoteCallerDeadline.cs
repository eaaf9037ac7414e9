using RaftKv.Node.Limits;

namespace RaftKv.Calls;

/// <summary>Refuses a server's waiting write before its client gives up, so that the client learns that nothing was changed.</summary>
/// <param name="deadline">The client's deadline, in UTC.</param>
/// <param name="time">The server's clock. The member's own timers must not carry one timer for each waiter.</param>
internal sealed class RemoteCallerDeadline(DateTime deadline, TimeProvider time)
{
    // The rest of the time is for a write that is admitted at the last moment.
    private const double WaitFractionMax = 2.0 / 3;

    // Applying may slow down further before it reaches a new write.
    private const int ApplyLagFactor = 2;

    private static readonly TimeSpan ApplyLagMin = TimeSpan.FromMilliseconds(100);
    private static readonly AsyncLocal<RemoteCallerDeadline?> _current = new();

    private TimeSpan RemainingTime => deadline - time.GetUtcNow().UtcDateTime;

    private TimeSpan WaitMax => RemainingTime * WaitFractionMax;

    /// <summary>Whether writes have to wait. Applying a deadline allocates, so it is done only then.</summary>
    /// <remarks>The write that begins a backlog is admitted next.</remarks>
    public static bool IsNeeded(WriteQueues queues) => queues.MeasureApplyLag() >= ApplyLagMin || queues.Reporter.WaitingCount > 0;

    /// <summary>Whether the member is too far behind for the current call. <see cref="EnterAsync"/> then decides, even with a free window.</summary>
    public static bool IsCurrentCallTooLate(WriteQueues queues) => _current.Value?.IsTooLate(queues) == true;

    /// <summary>Waits until a write is admitted. A release waits as long as its client does, because others may depend on it.</summary>
    public static ValueTask<AdmissionTicket> EnterAsync(WriteQueues queues, AdmissionQueue queue, in AdmissionRequest request) =>
        request.Kind != AdmissionKind.Release && _current.Value is { } caller && caller.WaitMax < queues.Timeout.Duration
            ? caller.EnterInTimeAsync(queues, queue, request, request.CallerToken)
            : queue.EnterAsync(request, request.CallerToken);

    /// <summary>Applies this deadline to the writes of the calling <c>async</c> method.</summary>
    public void ApplyToCurrentCall() => _current.Value = this;

    private static RaftKvException Refuse(AdmissionQueue queue) => queue.Refuse("The write could not finish before its client's deadline.");

    private async ValueTask<AdmissionTicket> EnterInTimeAsync(
        WriteQueues queues, AdmissionQueue queue, AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (IsTooLate(queues))
            throw Refuse(queue);
        AdmissionTicket ticket;
        using CancellationTokenSource limit = new(TimeSpan.FromTicks(Math.Max(0, WaitMax.Ticks)), time);
        using CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        try
        {
            ticket = await queue.EnterAsync(request, linkedSource.Token).InPlace();
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw Refuse(queue);
        }
        if (!IsTooLate(queues))
            return ticket;
        ticket.Dispose();
        throw Refuse(queue);
    }

    private bool IsTooLate(WriteQueues queues) => ApplyLagFactor * queues.MeasureApplyLag() > RemainingTime;
}
