using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.StateTransfer;

/// <summary>
/// Compares a state machine with the snapshot that it has just installed. The log continues after the snapshot's position, so a state at any other
/// index would skip commands or apply them twice.
/// </summary>
internal static class InstalledStateVerifier
{
    /// <summary>Returns null if the installation may be completed. Otherwise marks the state as untrusted, and returns the reason to stop.</summary>
    public static RaftKvException? DistrustIfMisplaced(
        DriverContext context, MachineInstalledInput installed, LogPosition snapshot, Configuration members, NodeId sender)
    {
        // A witness may fetch a whole snapshot before it knows that its role is committed. It never uses that state.
        if (members.IsWitness(context.Options.Self))
            return null;
        if (installed.Applied is not { } applied || (applied.Index == snapshot.Index && installed.Durable.Index == snapshot.Index))
            return null;
        // The files may have the new data with the old position, so the next start must not replay the log on them.
        context.LogSink.Distrust();
        return new RaftKvException(
            $"Member {context.Options.Self} of group {context.Options.Group} installed a snapshot from member {sender} with the position {snapshot}, "
            + $"but its state machine then reported Applied = {applied} and Durable = {installed.Durable}. Check that IMachineReceiver.Install "
            + "closes all connections to the old files, including pooled ones, and reloads both positions. Also check that IMachineSnapshot.Position "
            + "is read together with the snapshot's data. Then restart this member.",
            WriteOutcome.NotApplied) { Error = RaftKvError.Faulted };
    }
}
