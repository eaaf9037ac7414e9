using System.Text.Json;
using RaftKv.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>Administrative operations on the replicated objects of a store. <c>raftkv objects</c> and the console use them.</summary>
/// <remarks>Calls throw <see cref="RaftKvException"/> on failure, including when the object or the position does not exist.</remarks>
public sealed class ObjectOperations
{
    // A member's diagnostic data must fit in one datagram.
    private const int FactsBytesMax = 32 * 1024;
    private const int TextLengthMax = 1000;

    private readonly ObjectHub _hub;

    internal ObjectOperations(ObjectHub hub) => _hub = hub;

    /// <inheritdoc cref="ObjectHub.ActiveCount"/>
    internal int ActiveCount => _hub.ActiveCount;

    /// <summary>Returns the current state of an object that is open on this member, as JSON in UTF-8.</summary>
    /// <param name="name">The object's name.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <remarks>The object's commands wait while the state is serialized.</remarks>
    public async Task<Stream> ReadStateAsync(string name, CancellationToken cancellationToken = default)
    {
        IObjectRunner runner = Find(name) ?? throw Refusal($"The object '{name}' is not open on member {_hub.Host.Node.Status.NodeId}.");
        await _hub.Host.Node.ReadBarrierAsync(cancellationToken).InPlace();
        try
        {
            return (await runner.ReadJsonAsync(cancellationToken).InPlace()).Open();
        }
        catch (Exception failure) when (failure is not (RaftKvException or OperationCanceledException))
        {
            throw Refusal($"The state of the object '{name}' cannot be shown. {failure.Message}", failure);
        }
    }

    /// <summary>Returns the entries after an object's last snapshot, as a JSON array of <c>position</c>, <c>name</c> and <c>failed</c>.</summary>
    /// <param name="name">The object's name.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<Stream> ReadLogAsync(string name, CancellationToken cancellationToken = default)
    {
        (ObjectEntry[] entries, CommandPosition[] failures) = await ReadAsync(Keys(name), cancellationToken).InPlace();
        (HashSet<CommandPosition> failed, IObjectRunner? runner) = ([.. failures], Find(name));
        return StateBytes.Write(output =>
        {
            using Utf8JsonWriter json = new(output);
            json.WriteStartArray();
            foreach (ObjectEntry entry in entries.Where(static entry => !entry.IsCheckpoint))
            {
                for (CommandPosition position = new(entry.Source!.ModRevision, 0); HasCommandAt(entry, position); position = position with
                {
                    Index = position.Index + 1,
                })
                {
                    json.WriteStartObject();
                    json.WriteString("position", position.ToString());
                    json.WriteString("name", entry.Version > 0 ? "migration" : runner?.NameOf(entry.Commands[position.Index].Span) ?? "command");
                    json.WriteBoolean("failed", failed.Contains(position));
                    json.WriteEndObject();
                }
            }
            json.WriteEndArray();
        }).Open();
    }

    /// <summary>
    /// Discards a stored command permanently. Every replica rebuilds its state without the command, and replicas that were blocked by it resume.
    /// </summary>
    /// <param name="name">The object's name.</param>
    /// <param name="position">The command's position, such as <c>1042.0</c>, from a fault message or <see cref="ReadLogAsync"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The command may still be skipped.</param>
    /// <remarks>If the command succeeded on a replica, its effect is lost, and later commands may have different results.</remarks>
    public async Task SkipCommandAsync(string name, string position, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(position);
        ObjectKeys keys = Keys(name);
        CommandPosition commandPosition = CommandPosition.Parse(position)
            ?? throw Refusal($"'{position}' is not the position of a command, such as 1042.0.");
        ObjectEntry[] entries = (await ReadAsync(keys, cancellationToken).InPlace()).Entries;
        (ObjectReader reader, long seenRevision) = (new(_hub.Host.Reader, keys), _hub.Host.Signal.Revision);
        SnapshotHeader? header = reader.ReadHeader();
        string notFoundMessage =
            $"The object '{name}' has no command at {commandPosition} after its last snapshot. `raftkv objects log {name}` lists the commands.";
        if (header?.Revision > commandPosition.Revision || !entries.Any(entry => HasCommandAt(entry, commandPosition)))
            throw Refusal(notFoundMessage);
        Transaction skip = Transaction.When(Compare.ModRevision(keys.Header).Equal(header?.StoredAt ?? 0))
            .Then(FailureRecord.Put(_hub.Host, keys, commandPosition.Revision, [commandPosition.Index]));
        // Lower the settled revision, so that the outcomes of later commands are decided again: they may throw once this one is skipped. Keep it if
        // the local replica has a fault, because that replica would discard every later command that its build cannot apply.
        if (Find(name)?.Describe() is { Fault: null } && reader.ReadRecordedRevision() >= commandPosition.Revision
            && !reader.HasFailed(commandPosition))
        {
            skip = Transaction.When(skip.Compares).Then([
                Operation.Nested(Transaction.When(Compare.ModRevision(keys.FailuresOf(0, commandPosition.Revision)).Less(seenRevision + 1))
                    .Then(OutcomeWatermark.Put(keys, commandPosition.Revision - 1))),
                .. skip.Success]);
        }
        if (!(await _hub.Host.TransactAsync(skip).AsTask().WaitAsync(cancellationToken).InPlace()).Succeeded)
            throw Refusal(notFoundMessage);
    }

    /// <summary>Returns the facts of as many replicas as fit in a datagram, those with a problem first, and the total number of replicas.</summary>
    internal (ObjectFacts[] Listed, int Count) Describe()
    {
        IReadOnlyList<IObjectRunner> runners = _hub.Runners;
        int bytes = 0;
        ObjectFacts[] listed =
        [
            .. runners.Select(static runner => runner.Describe()).OrderBy(static facts => (facts.Fault is null, facts.Warning is null))
                .ThenBy(static facts => facts.Name, StringComparer.Ordinal)
                .Select(static facts => facts with { Fault = Shorten(facts.Fault), Warning = Shorten(facts.Warning) })
                .TakeWhile(facts => (bytes += JsonSerializer.SerializeToUtf8Bytes(facts, FactsJson.Default.ObjectFacts).Length) <= FactsBytesMax),
        ];
        return (listed, runners.Count);
    }

    private static string? Shorten(string? text) => text?.Length > TextLengthMax ? text[..TextLengthMax] + "..." : text;

    private static bool HasCommandAt(ObjectEntry entry, CommandPosition position) =>
        entry.Source!.ModRevision == position.Revision && position.Index < (entry.Version > 0 ? 1 : entry.Commands.Count);

    private static RaftKvException Refusal(string message, Exception? cause = null) => new(message, WriteOutcome.NotApplied, null, cause);

    private static ObjectKeys Keys(string name)
    {
        try
        {
            return new ObjectKeys(name);
        }
        catch (ArgumentException invalid) when (name is not null)
        {
            throw Refusal($"There is no object '{name}'.", invalid);
        }
    }

    private IObjectRunner? Find(string name) => _hub.Runners.Where(runner => runner.Name == name).MaxBy(static runner => runner.LatestVersion);

    private async Task<(ObjectEntry[] Entries, CommandPosition[] Failures)> ReadAsync(ObjectKeys keys, CancellationToken cancellationToken)
    {
        await _hub.Host.Reader.BarrierAsync(cancellationToken).InPlace();
        try
        {
            return _hub.Host.Reader.Count(keys.WatchedRange, revision: 0) > 0
                ? new ObjectReader(_hub.Host.Reader, keys).ReadLog()
                : throw Refusal($"There is no object '{keys.Name}'.");
        }
        catch (InvalidDataException invalid)
        {
            throw Refusal(invalid.Message, invalid);
        }
    }
}
