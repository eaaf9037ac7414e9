using System.Runtime.CompilerServices;
using System.Text.Json;
using RaftKv.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>Administrative operations on the replicated objects of a store. <c>raftkv objects</c> and the console use them.</summary>
/// <remarks>Calls throw <see cref="RaftKvException"/> on failure, including when the object or the position does not exist.</remarks>
public sealed class ObjectOperations
{
    // A member's diagnostic data must fit in one datagram.
    private const int DiagnosticsBytesMax = 32 * 1024;
    private const int TextLengthMax = 1000;

    private readonly ObjectReplicaScheduler _scheduler;

    internal ObjectOperations(ObjectReplicaScheduler scheduler) => _scheduler = scheduler;

    /// <inheritdoc cref="ObjectReplicaScheduler.ActiveRunnerCount"/>
    internal int ActiveRunnerCount => _scheduler.ActiveRunnerCount;

    /// <summary>Returns the current state of an object that is open on this member, as JSON in UTF-8.</summary>
    /// <param name="name">The object's name.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <remarks>The object's commands wait while the state is serialized.</remarks>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<Stream> ReadStateAsync(string name, CancellationToken cancellationToken = default)
    {
        IObjectReplicaRunner runner = FindRunner(name)
            ?? throw NotAppliedError($"The object '{name}' is not open on member {_scheduler.HostServices.Node.Status.NodeId}.");
        await _scheduler.HostServices.Node.ReadBarrierAsync(cancellationToken).InPlace();
        try
        {
            return (await runner.ReadStateAsJsonAsync(cancellationToken).InPlace()).OpenRead();
        }
        catch (Exception failure) when (failure is not (RaftKvException or OperationCanceledException))
        {
            throw NotAppliedError($"The state of the object '{name}' cannot be shown. {failure.Message}", failure);
        }
    }

    /// <summary>Returns the entries after an object's last snapshot, as a JSON array of <c>position</c>, <c>name</c> and <c>failed</c>.</summary>
    /// <param name="name">The object's name.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<Stream> ReadLogAsync(string name, CancellationToken cancellationToken = default)
    {
        (ObjectLogEntry[] entries, CommandPosition[] failures) = await ReadEntriesAndFailuresAsync(
            CreateKeyLayout(name), cancellationToken).InPlace();
        (HashSet<CommandPosition> failedPositions, IObjectReplicaRunner? runner) = ([.. failures], FindRunner(name));
        return SerializedState.Write(output =>
        {
            using Utf8JsonWriter jsonWriter = new(output);
            jsonWriter.WriteStartArray();
            foreach (ObjectLogEntry entry in entries.Where(static entry => !entry.IsCheckpoint))
            {
                for (CommandPosition position = new(entry.StoredPair!.ModRevision, 0); HasCommandAt(entry, position); position = position with
                {
                    Index = position.Index + 1,
                })
                {
                    jsonWriter.WriteStartObject();
                    jsonWriter.WriteString("position", position.ToString());
                    jsonWriter.WriteString(
                        "name",
                        entry.MigrationTargetVersion > 0 ? "migration" : runner?.GetCommandName(entry.Commands[position.Index].Span) ?? "command");
                    jsonWriter.WriteBoolean("failed", failedPositions.Contains(position));
                    jsonWriter.WriteEndObject();
                }
            }
            jsonWriter.WriteEndArray();
        }).OpenRead();
    }

    /// <summary>
    /// Discards a stored command permanently. Every replica rebuilds its state without the command, and replicas that were blocked by it resume.
    /// </summary>
    /// <param name="name">The object's name.</param>
    /// <param name="position">The command's position, such as <c>1042.0</c>, from a fault message or <see cref="ReadLogAsync"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The command may still be skipped.</param>
    /// <remarks>If the command succeeded on a replica, its effect is lost, and later commands may have different results.</remarks>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder))]
    public async Task SkipCommandAsync(string name, string position, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(position);
        ObjectKeyLayout keyLayout = CreateKeyLayout(name);
        CommandPosition commandPosition = CommandPosition.Parse(position)
            ?? throw NotAppliedError($"'{position}' is not the position of a command, such as 1042.0.");
        ObjectLogEntry[] entries = (await ReadEntriesAndFailuresAsync(keyLayout, cancellationToken).InPlace()).Entries;
        (StoredObjectReader reader, long seenRevision) =
            (new(_scheduler.HostServices.Reader, keyLayout), _scheduler.HostServices.RevisionSignal.Revision);
        ObjectSnapshotHeader? header = reader.ReadSnapshotHeader();
        string notFoundMessage =
            $"The object '{name}' has no command at {commandPosition} after its last snapshot. `raftkv objects log {name}` lists the commands.";
        if (header?.CheckpointRevision > commandPosition.Revision || !entries.Any(entry => HasCommandAt(entry, commandPosition)))
            throw NotAppliedError(notFoundMessage);
        Transaction skipTransaction = Transaction.When(Compare.ModRevision(keyLayout.SnapshotHeaderKey).Equal(header?.StoredAtRevision ?? 0))
            .Then(CommandFailureRecord.CreatePut(_scheduler.HostServices, keyLayout, commandPosition.Revision, [commandPosition.Index]));
        // Lower the settled revision, so that the outcomes of later commands are decided again: they may throw once this one is skipped. Keep it if
        // the local replica has a fault, because that replica would discard every later command that its build cannot apply.
        if (FindRunner(name)?.Describe() is { Fault: null } && reader.ReadOutcomeWatermark() >= commandPosition.Revision
            && !reader.HasFailureRecord(commandPosition))
        {
            skipTransaction = Transaction.When(skipTransaction.Compares).Then([
                Operation.Nested(
                    Transaction.When(Compare.ModRevision(keyLayout.FailureKeysBetween(0, commandPosition.Revision)).Less(seenRevision + 1))
                    .Then(CommandOutcomeWatermark.CreatePut(keyLayout, commandPosition.Revision - 1))),
                .. skipTransaction.Success]);
        }
        if (!(await _scheduler.HostServices.TransactAsync(skipTransaction).AsTaskInPlace().OrCanceled(cancellationToken).InPlace()).Succeeded)
            throw NotAppliedError(notFoundMessage);
    }

    /// <summary>Returns the facts of as many replicas as fit in a datagram, those with a problem first, and the total number of replicas.</summary>
    internal (ObjectFacts[] Listed, int Count) CollectReplicaFacts()
    {
        IReadOnlyList<IObjectReplicaRunner> runners = _scheduler.Runners;
        int totalBytes = 0;
        ObjectFacts[] listedObjects =
        [
            .. runners.Select(static runner => runner.Describe()).OrderBy(static facts => (facts.Fault is null, facts.Warning is null))
                .ThenBy(static facts => facts.Name, StringComparer.Ordinal)
                .Select(static facts => facts with { Fault = Shorten(facts.Fault), Warning = Shorten(facts.Warning) })
                .TakeWhile(
                    facts =>
                        (totalBytes += JsonSerializer.SerializeToUtf8Bytes(facts, DiagnosticsJsonContext.Default.ObjectFacts)
                            .Length) <= DiagnosticsBytesMax),
        ];
        return (listedObjects, runners.Count);
    }

    private static string? Shorten(string? text) => text?.Length > TextLengthMax ? text[..TextLengthMax] + "..." : text;

    private static bool HasCommandAt(ObjectLogEntry entry, CommandPosition position) =>
        entry.StoredPair!.ModRevision == position.Revision && position.Index < (entry.MigrationTargetVersion > 0 ? 1 : entry.Commands.Count);

    private static RaftKvException NotAppliedError(string message, Exception? cause = null) => new(message, WriteOutcome.NotApplied, null, cause);

    private static ObjectKeyLayout CreateKeyLayout(string name)
    {
        try
        {
            return new ObjectKeyLayout(name);
        }
        catch (ArgumentException exception) when (name is not null)
        {
            throw NotAppliedError($"There is no object '{name}'.", exception);
        }
    }

    private IObjectReplicaRunner? FindRunner(string name) =>
        _scheduler.Runners.Where(runner => runner.Name == name).MaxBy(static runner => runner.SupportedStateVersionMax);

    private async Task<(ObjectLogEntry[] Entries, CommandPosition[] Failures)> ReadEntriesAndFailuresAsync(
        ObjectKeyLayout keyLayout, CancellationToken cancellationToken)
    {
        await _scheduler.HostServices.Reader.ReadBarrierAsync(cancellationToken).InPlace();
        try
        {
            return _scheduler.HostServices.Reader.Count(keyLayout.WatchedRange, revision: 0) > 0
                ? new StoredObjectReader(_scheduler.HostServices.Reader, keyLayout).ReadLog()
                : throw NotAppliedError($"There is no object '{keyLayout.ObjectName}'.");
        }
        catch (InvalidDataException exception)
        {
            throw NotAppliedError(exception.Message, exception);
        }
    }
}
