using RaftKv.Commands;
using RaftKv.Node.Limits;
using RaftKv.Node.Threads;

namespace RaftKv.Calls;

/// <summary>
/// Holds an admitted write until the store is open, has space, has activated the write's format, and has deleted the overdue keys that the write
/// reads. Later writes to the same keys are held behind it. See docs/internals/admission.md. Thread-safe.
/// </summary>
internal sealed class WriteGates(IStoreNode node, SpaceAndAlarmGuard space, FormatActivationWaiter formats, ISweepGate sweepGate)
{
    // A queue of its own, which deletions skip, because they may free the space.
    private readonly HeldWriteQueue _heldForSpace = new(Scheduler.FromTimeProvider(node.Time));
    private readonly HeldWriteQueue _held = new(Scheduler.FromTimeProvider(node.Time));
    private readonly GateCheckLimiter _checks = new(Scheduler.FromTimeProvider(node.Time));

    /// <summary>Whether a command must wait for something other than space or an earlier write.</summary>
    public bool IsClosedFor(StoreCommand command, int format) => !node.IsOpen || !formats.IsActive(format) || sweepGate.Delays(command);

    /// <summary>Whether a command must follow a held write. The queues are checked in the order in which a write passes them.</summary>
    public bool HoldsEarlierWriteFor(StoreCommand command) => (command.CanGrowStore && _heldForSpace.Overlaps(command)) || _held.Overlaps(command);

    /// <summary>Gives up a write's part of the window, waits until the write may be proposed, and admits it again.</summary>
    /// <param name="write">The write.</param>
    /// <param name="ticket">Its ticket. On success, this call disposes of it.</param>
    /// <param name="queue">The queue that admits it again.</param>
    /// <param name="token">Cancels the wait.</param>
    /// <returns>The new ticket, and the write's place. Dispose of the place as soon as the node has the write.</returns>
    public async ValueTask<(AdmissionTicket Ticket, IDisposable Place)> HoldAsync(
        GatedWrite write, AdmissionTicket ticket, AdmissionQueue queue, CancellationToken token)
    {
        StoreCallDeadline deadline = node.CallTimeout.DeadlineOf(ticket);
        HeldWriteQueue.Entry? place = null;
        try
        {
            ValueTask<AdmissionTicket> readmission;
            using (AdmissionQueue.HeldWrite held = queue.Hold(ticket, write.PayloadBytes, WriteQueues.KindOf(write.Command.CanGrowStore)))
            {
                using (HeldWriteQueue.Entry? spacePlace = write.Command.CanGrowStore ? AddToSpaceQueue(write, ticket.StartedAt) : null)
                {
                    ValueTask turn = spacePlace?.WaitForTurnAsync(deadline, token) ?? default;
                    await (write.HasSpace ? turn : space.WaitForSpaceAsync(write.Command, turn, deadline.RemainingTime, token)).InPlace();
                    place = _held.Add(CommandKeyLister.Of(write.Command), ticket.StartedAt);
                }
                // The check does not wait for the turn, so that the writes to one key share their round trips. An outage voids it.
                CancellationToken period;
                do
                {
                    period = sweepGate.GetPeriodToken();
                    if (IsClosedFor(write.Command, write.Format))
                        await WaitUntilOpenForAsync(write, deadline, token).InPlace();
                    await place.WaitForTurnAsync(deadline, token, interruption: period).InPlace();
                }
                while (!place.HasTurn || (sweepGate.Delays(write.Command) && period != sweepGate.GetPeriodToken()));
                readmission = held.ResumeAsync(token);
            }
            AdmissionTicket newTicket = await readmission.InPlace();
            ticket.Dispose();
            return (newTicket, place);
        }
        catch
        {
            place?.Dispose();
            throw;
        }
    }

    private async ValueTask WaitUntilOpenForAsync(GatedWrite write, StoreCallDeadline deadline, CancellationToken token)
    {
        using GateCheckLimiter.Permit permit = _checks.Request();
        await deadline.WithDeadline(new ValueTask(permit.Granted.OrCanceled(token))).InPlace();
        if (!node.IsOpen)
            await deadline.WithDeadline(node.WaitUntilOpenAsync(token)).InPlace();
        await deadline.WithDeadline(formats.WaitAsync(write.Format, token)).InPlace();
        await deadline.WithDeadline(sweepGate.WaitIfReadsKeysAsync(write.Command, token)).InPlace();
    }

    // Writes with the same access to the reserve wait for the same condition, so only the first of them polls it.
    private HeldWriteQueue.Entry AddToSpaceQueue(GatedWrite write, long startedAt)
    {
        WriteKeys keys = CommandKeyLister.Of(write.Command);
        return _heldForSpace.Add(write.HasSpace ? keys : keys.AddLane((long)write.Command.ReservedSpaceReason), startedAt);
    }
}
