using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Persistence;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="CommandApplier"/>: how attestation entries are applied.</summary>
public sealed class AttestationEntryTests
{
    private static readonly LogFormatRange Spoken = new(LogFormat.First, new LogFormat(2, 1));

    private readonly List<string> _opened = [];
    private readonly ListMachine _machine = new();

    [Fact]
    public void A_slice_is_opened_after_all_earlier_entries_are_applied_and_before_any_later_one()
    {
        Configuration raised = new([new NodeId(1)], format: Spoken.Max);
        Entry configured = new(At(1), EntryKind.Configuration, ConfigurationCodec.Encode(raised));
        AppliedInput applied = Apply(configured, Command(2), Command(3), Slice(4, 7), Command(5));
        Assert.Equal(["1/4 07 after 2"], _opened);
        Assert.Equal([1, 2, 3], applied.Results.Select(response => response.RequestId));
        Assert.Equal(3, _machine.Count);
    }

    // A log that was reset may lack the configuration that specifies the format.
    [Fact]
    public void A_slice_is_skipped_if_the_format_is_unknown()
    {
        Apply(Command(1), Slice(2, 7), Command(3));
        Assert.Empty(_opened);
        Assert.Equal(2, _machine.Count);
    }

    private AppliedInput Apply(params Entry[] entries)
    {
        CommandApplier applier = new(_machine, new NodeId(1), session: 5, LogIndex.Zero, Spoken, (position, from, _) =>
            _opened.Add($"{position} {Convert.ToHexString(from.Span)} after {_machine.Count}"));
        return applier.Apply([entries]);
    }

    private long _requests;

    private Entry Command(long index)
    {
        byte[] envelope = new byte[CommandEnvelopeCodec.HeaderBytes + 1];
        CommandEnvelopeCodec.WriteHeader(envelope, new NodeId(1), 5, ++_requests);
        return new Entry(At(index), EntryKind.Command, envelope);
    }

    private static Entry Slice(long index, byte from) => new(At(index), EntryKind.Command, CommandEnvelopeCodec.EncodeDigestRequest([from]));

    private static LogPosition At(long index) => new(new Term(1), new LogIndex(index));
}
