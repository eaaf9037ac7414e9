namespace RaftKv.Objects;

/// <summary>Completes the calls whose entries a replica will never apply, because it has loaded a snapshot that includes them.</summary>
internal static class SnapshotCoveredCallCompleter
{
    /// <summary>The error for a command that is recorded as failed, although it did not throw here.</summary>
    public static RaftKvException RecordedAsFailedError(CommandPosition position) => new(
        $"The command at {position} has no effect, because it threw on another replica or an operator skipped it. If this build fixes the command, "
        + "send it again when all replicas run this build.",
        WriteOutcome.NotApplied);

    /// <param name="host">The store.</param>
    /// <param name="keyLayout">The object's keys.</param>
    /// <param name="sender">Holds the pending calls.</param>
    /// <param name="loadedChanges">The snapshot and the records that the replica has loaded.</param>
    public static void Complete<TState>(
        ObjectHostServices host, ObjectKeyLayout keyLayout, ObjectCommandSender<TState> sender, ObjectChangeBatch loadedChanges)
    {
        // Only up to the settled revision does a missing failure record prove success. Calls for later entries time out with an unknown outcome.
        long lastDecidedRevision = Math.Min(loadedChanges.SnapshotHeader?.CheckpointRevision ?? 0, loadedChanges.OutcomeWatermarkRevision ?? 0);
        foreach ((long entryId, ReadOnlyMemory<byte> key) in lastDecidedRevision > 0 ? sender.ListSentEntries() : [])
        {
            // Failure records are deleted after their entries. If the entry still exists, the loaded records for it are complete.
            if (host.Reader.Get(key.Span) is not { } entry || entry.ModRevision > lastDecidedRevision)
                continue;
            foreach ((int index, PendingObjectCall<TState> call) in (sender.TakeCalls(entryId) ?? []).Index())
            {
                CommandPosition position = new(entry.ModRevision, index);
                bool hasFailed = loadedChanges.FailedPositions.Contains(position);
                call.CompleteWith(
                    hasFailed ? call.Failure ?? RecordedAsFailedError(position) : call.ExpectsResult ? ResultLostError(keyLayout.ObjectName) : null);
            }
        }
    }

    private static RaftKvException ResultLostError(string objectName) => new(
        $"The command was applied, but its result is lost, because this replica of '{objectName}' continued from another replica's snapshot. "
        + "Do not send the command again.",
        WriteOutcome.Applied);
}
