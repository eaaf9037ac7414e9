using System.Globalization;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>The position of a command in an object's log: the revision of its entry, and its index in that entry.</summary>
internal readonly record struct CommandPosition(long Revision, int Index)
{
    public static CommandPosition? Parse(string text) => text.Split('.') is [var revisionText, var indexText]
        && long.TryParse(revisionText, NumberStyles.None, CultureInfo.InvariantCulture, out long revision)
        && int.TryParse(indexText, NumberStyles.None, CultureInfo.InvariantCulture, out int index)
            ? new CommandPosition(revision, index)
            : null;

    public override string ToString() => FormattableString.Invariant($"{Revision}.{Index}");
}

/// <summary>Lists commands of one entry that failed or were skipped. No build ever applies them again.</summary>
internal static class CommandFailureRecord
{
    /// <exception cref="InvalidDataException">The value is not a record.</exception>
    public static CommandPosition[] Decode(KeyValue pair)
    {
        FieldReader reader = ObjectValueEnvelope.OpenBodyReader(pair);
        long revision = reader.ReadInt64();
        CommandPosition[] failedPositions = new CommandPosition[reader.ReadCount(int.MaxValue)];
        for (int i = 0; i < failedPositions.Length; i++)
            failedPositions[i] = new CommandPosition(revision, (int)reader.ReadVarint(int.MaxValue));
        return reader.IsFullyRead ? failedPositions : throw ObjectValueEnvelope.UnknownFormatError(pair.Key);
    }

    /// <summary>Creates the put for a record. Each record gets a unique key, so that records never overwrite each other.</summary>
    public static Operation CreatePut(ObjectHostServices host, ObjectKeyLayout keyLayout, long revision, IReadOnlyList<int> commandIndexes)
    {
        byte[] key = keyLayout.FailureKey(revision, host.Node.DrawNumber());
        return Operation.Put(key, ObjectValueEnvelope.Encode(key, isTransient: false, writer =>
        {
            writer.WriteInt64(revision);
            writer.WriteVarint(commandIndexes.Count);
            foreach (int index in commandIndexes)
                writer.WriteVarint(index);
        }));
    }
}
