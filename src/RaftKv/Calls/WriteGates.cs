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

    /// <summary>Whether a write must wait at a gate, or follow a held write.</summary>
    public bool MustHold(PendingWrite write)
    {
        write.RequiredFormat = write.HasCallerStamp ? MachineFormat.FirstWithSessions : MachineFormat.First;
        if (!write.IsRelease && !formats.IsActive(MachineFormat.Newest))
            write.RequiredFormat = Math.Max(write.RequiredFormat, write.Encode().Span[0]);
        StoreCommand command = write.Command;
        // The queues are checked in the order in which a write passes them.
        return write.LacksSpace || (!write.IsRelease && IsClosedFor(write))
            || (command.CanGrowStore && _heldForSpace.Overlaps(command)) || _held.Overlaps(command);
    }

    /// <summary>Gives up a write's part of the window, waits until the write may be proposed, and lets a queue admit it again.</summary>
    public async ValueTask HoldAsync(PendingWrite write, AdmissionQueue queue)
    {
        write.DetachFromCaller();
        AdmissionTicket ticket = write.Ticket!;
        ValueTask<AdmissionTicket> readmission;
        using (AdmissionQueue.HeldWrite held = queue.Hold(ticket, write.MeasuredBytes, WriteQueues.KindOf(write.Command.CanGrowStore)))
        {
            using (HeldWriteQueue.Entry? spacePlace = write.Command.CanGrowStore ? AddToSpaceQueue(write) : null)
            {
                ValueTask turn = spacePlace?.WaitForTurnAsync(write.Deadline, write.Token) ?? default;
                await (write.LacksSpace ? space.WaitForSpaceAsync(write.Command, turn, write.Deadline.RemainingTime, write.Token) : turn).InPlace();
                write.Place = _held.Add(CommandKeyLister.Of(write.Command), ticket.StartedAt);
            }
            // The check does not wait for the turn, so that the writes to one key share their round trips. An outage voids it.
            CancellationToken period;
            do
            {
                period = sweepGate.GetPeriodToken();
                if (IsClosedFor(write))
                    await WaitUntilOpenForAsync(write).InPlace();
                await write.Place.WaitForTurnAsync(write.Deadline, write.Token, interruption: period).InPlace();
            }
            while (!write.Place.HasTurn || (sweepGate.Delays(write.Command) && period != sweepGate.GetPeriodToken()));
            readmission = held.ResumeAsync(write.Token);
        }
        write.Ticket = await readmission.InPlace();
        ticket.Dispose();
    }

    private bool IsClosedFor(PendingWrite write) => !node.IsOpen || !formats.IsActive(write.RequiredFormat) || sweepGate.Delays(write.Command);

    private async ValueTask WaitUntilOpenForAsync(PendingWrite write)
    {
        using GateCheckLimiter.Permit permit = _checks.Request();
        await write.Deadline.WithDeadline(new ValueTask(permit.Granted.OrCanceled(write.Token))).InPlace();
        if (!node.IsOpen)
            await write.Deadline.WithDeadline(node.WaitUntilOpenAsync(write.Token)).InPlace();
        await write.Deadline.WithDeadline(formats.WaitAsync(write.RequiredFormat, write.Token)).InPlace();
        await write.Deadline.WithDeadline(sweepGate.WaitIfReadsKeysAsync(write.Command, write.Token)).InPlace();
    }

    // Writes with the same access to the reserve wait for the same condition, so only the first of them polls it.
    private HeldWriteQueue.Entry AddToSpaceQueue(PendingWrite write)
    {
        WriteKeys keys = CommandKeyLister.Of(write.Command);
        return _heldForSpace.Add(write.LacksSpace ? keys.AddLane((long)write.Command.ReservedSpaceReason) : keys, write.Ticket!.StartedAt);
    }
}
