using System.Text;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>Encodes a <see cref="PeerDiscoveryReport"/> for the wire and for the file <c>binding</c>; see docs/internals/wire.md.</summary>
internal static class PeerDiscoveryReportCodec
{
    /// <summary>Large enough for <see cref="PeerContactTable.AddressCountMax"/> addresses of the maximum length.</summary>
    public const int ReportBytesMax = 512 * 1024;

    private const byte HasClusterFlag = 1;
    private const byte MayBootstrapFlag = 2;
    private const byte ProposalBootstrappedFlag = 4;
    private const byte DiscoveredFlag = 1;
    private const byte SenderMissingFromLookupFlag = 2;

    public static byte[] Encode(PeerDiscoveryReport report)
    {
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream, Encoding.UTF8);
        ReadOnlySpan<long> int64Fields =
        [
            report.Node.Value, report.Incarnation, report.ProcessRunId, report.ClusterIdentity, report.LastLogPosition.Term.Value,
            report.LastLogPosition.Index.Value, report.Leader.Value,
            report.JoinRequestTarget.Value,
        ];
        foreach (long number in int64Fields)
            writer.Write(number);
        foreach (LogFormat format in new[] { report.SupportedFormats.Min, report.SupportedFormats.Max })
        {
            writer.Write((ushort)format.Library);
            writer.Write((ushort)format.Machine);
        }

        writer.Write((byte)((report.HasCluster ? HasClusterFlag : 0) | (report.MayBootstrap ? MayBootstrapFlag : 0) | (report.IsProposalBootstrapped
            ? ProposalBootstrappedFlag
            : 0)));
        WriteField(writer, report.BootstrapProposal is null ? [] : ConfigurationCodec.Encode(report.BootstrapProposal));
        WriteField(writer, Encoding.UTF8.GetBytes(report.AdvertisedAddress));
        WriteField(writer, Encoding.UTF8.GetBytes(report.LeaderAddress));
        WriteField(writer, Encoding.UTF8.GetBytes(report.BootstrapVetoReason));
        writer.Write((ushort)report.KnownAddresses.Count);
        foreach (string address in report.KnownAddresses)
            WriteField(writer, Encoding.UTF8.GetBytes(address));
        if (report.DiscoveryInfo is { } discoveryInfo)
        {
            writer.Write((byte)((discoveryInfo.IsDiscovered ? DiscoveredFlag : 0) | (discoveryInfo.IsSenderMissingFromLookup
                ? SenderMissingFromLookupFlag
                : 0)));
            writer.Write(discoveryInfo.RunIdBehindNat);
            WriteField(writer, Encoding.UTF8.GetBytes(discoveryInfo.DialedAddress));
            WriteField(writer, Encoding.UTF8.GetBytes(report.Zone ?? ""));
            writer.Write(report.PodOrdinal ?? -1);
            if (report.SplitBrainNotice is { } notice)
                WriteField(writer, notice.Encode());
        }

        return stream.ToArray();
    }

    /// <summary>Returns null if the bytes are not a valid report. Trailing bytes are ignored, so that later versions can append fields.</summary>
    public static PeerDiscoveryReport? Decode(byte[] bytes)
    {
        using BinaryReader reader = new(new MemoryStream(bytes), Encoding.UTF8);
        try
        {
            return ReadReport(reader) is { } report && IsValid(report) ? report : null;
        }
        catch (EndOfStreamException)
        {
            return null;
        }
    }

    private static PeerDiscoveryReport? ReadReport(BinaryReader reader)
    {
        long[] int64Fields = [.. Enumerable.Range(0, 8).Select(_ => reader.ReadInt64())];
        LogFormatRange formats = new(new(reader.ReadUInt16(), reader.ReadUInt16()), new(reader.ReadUInt16(), reader.ReadUInt16()));
        byte flags = reader.ReadByte();
        Configuration? proposal = null;
        if (int64Fields[4..].Any(static number => number < 0)
            || (ReadField(reader) is { Length: > 0 } encodedProposal && !ConfigurationCodec.TryDecode(encodedProposal, out proposal)))
        {
            return null;
        }

        return new PeerDiscoveryReport
        {
            Node = new NodeId(int64Fields[0]),
            Incarnation = int64Fields[1],
            ProcessRunId = int64Fields[2],
            ClusterIdentity = int64Fields[3],
            LastLogPosition = new LogPosition(new Term(int64Fields[4]), new LogIndex(int64Fields[5])),
            Leader = new NodeId(int64Fields[6]),
            JoinRequestTarget = new NodeId(int64Fields[7]),
            SupportedFormats = formats,
            HasCluster = (flags & HasClusterFlag) != 0,
            MayBootstrap = (flags & MayBootstrapFlag) != 0,
            IsProposalBootstrapped = (flags & ProposalBootstrappedFlag) != 0,
            BootstrapProposal = proposal,
            AdvertisedAddress = ReadText(reader),
            LeaderAddress = ReadText(reader),
            BootstrapVetoReason = ReadText(reader),
            KnownAddresses = [.. Enumerable.Range(0, reader.ReadUInt16()).Select(_ => ReadText(reader))],
            DiscoveryInfo = HasMore(reader) ? ReadDiscoveryInfo(reader) : null,
            Zone = HasMore(reader) && ReadText(reader) is { Length: > 0 } zone ? zone : null,
            PodOrdinal = HasMore(reader) && reader.ReadInt32() is >= 0 and var ordinal ? ordinal : null,
            SplitBrainNotice = HasMore(reader) ? SplitBrainNotice.Decode(ReadField(reader)) : null,
        };
    }

    private static bool HasMore(BinaryReader reader) => reader.BaseStream.Position < reader.BaseStream.Length;

    private static ProbeDiscoveryInfo ReadDiscoveryInfo(BinaryReader reader)
    {
        byte flags = reader.ReadByte();
        return new ProbeDiscoveryInfo((flags & DiscoveredFlag) != 0)
        {
            IsSenderMissingFromLookup = (flags & SenderMissingFromLookupFlag) != 0,
            RunIdBehindNat = reader.ReadInt64(),
            DialedAddress = ReadText(reader),
        };
    }

    private static bool IsValid(PeerDiscoveryReport report) =>
        report.Node.Value > 0 && report.SupportedFormats.IsValid && report.BootstrapProposal is not { Identity: 0 }
            && report.KnownAddresses.All(IsAddress)
        && (report.AdvertisedAddress.Length == 0 || IsAddress(report.AdvertisedAddress))
        && (report.LeaderAddress.Length == 0 || IsAddress(report.LeaderAddress))
        && (report.DiscoveryInfo is not { DialedAddress.Length: > 0 } discoveryInfo || IsAddress(discoveryInfo.DialedAddress));

    private static bool IsAddress(string text) => MemberAddress.IsValid(text) && MemberEndPoint.TryParse(text, out _);

    private static void WriteField(BinaryWriter writer, byte[] field)
    {
        writer.Write(checked((ushort)field.Length));
        writer.Write(field);
    }

    private static byte[] ReadField(BinaryReader reader)
    {
        byte[] field = new byte[reader.ReadUInt16()];
        reader.BaseStream.ReadExactly(field);
        return field;
    }

    private static string ReadText(BinaryReader reader) => Encoding.UTF8.GetString(ReadField(reader));
}
