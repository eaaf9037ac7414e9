using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>The revision up to which all outcomes are final. Only the commands with a <see cref="FailureRecord"/> have failed.</summary>
internal static class OutcomeWatermark
{
    /// <exception cref="InvalidDataException">The value is not a revision.</exception>
    public static long Read(KeyValue pair)
    {
        FieldReader reader = ObjectValue.Open(pair);
        long revision = reader.Fixed();
        return reader.Complete ? revision : throw ObjectValue.UnknownFormatError(pair.Key);
    }

    public static Operation Put(ObjectKeys keys, long revision) =>
        Operation.Put(
            keys.RecordedRevision.Start, ObjectValue.Write(keys.RecordedRevision.Start.Span, isTransient: false, writer => writer.Fixed(revision)));
}
