using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>The revision up to which all outcomes are final: a command has failed if it has a <see cref="FailureRecord"/>, or else succeeded.</summary>
internal static class SettledRevision
{
    /// <exception cref="InvalidDataException">The value is not a revision.</exception>
    public static long Read(KeyValue pair)
    {
        WireReader reader = ObjectValue.Open(pair);
        long revision = reader.Fixed();
        return reader.Complete ? revision : throw ObjectValue.Foreign(pair.Key);
    }

    public static Operation Put(ObjectKeys keys, long revision) =>
        Operation.Put(keys.Settled.Start, ObjectValue.Write(keys.Settled.Start.Span, isTransient: false, writer => writer.Fixed(revision)));
}
