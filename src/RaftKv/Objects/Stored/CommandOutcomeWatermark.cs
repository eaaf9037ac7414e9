using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>The revision up to which all outcomes are final. Only the commands with a <see cref="CommandFailureRecord"/> have failed.</summary>
internal static class CommandOutcomeWatermark
{
    /// <exception cref="InvalidDataException">The value is not a revision.</exception>
    public static long Decode(KeyValue pair)
    {
        FieldReader reader = ObjectValueEnvelope.OpenBodyReader(pair);
        long revision = reader.ReadInt64();
        return reader.IsFullyRead ? revision : throw ObjectValueEnvelope.UnknownFormatError(pair.Key);
    }

    public static Operation CreatePut(ObjectKeyLayout keyLayout, long revision) =>
        Operation.Put(
            keyLayout.OutcomeWatermarkKey.Start,
            ObjectValueEnvelope.Encode(keyLayout.OutcomeWatermarkKey.Start.Span, isTransient: false, writer => writer.WriteInt64(revision)));
}
