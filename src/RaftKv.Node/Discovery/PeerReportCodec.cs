using System.Text;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>Encodes a <see cref="PeerReport"/> for the wire and for the file <c>binding</c>; see docs/internals/wire.md.</summary>
internal static class PeerReportCodec
{
    /// <summary>Large enough for <see cref="PeerContacts.CountMax"/> addresses of the maximum length.</summary>
    public const int BytesMax = 512 * 1024;

    private const byte HasCluster = 1;
    private const byte MayBootstrap = 2;
    private const byte IsProposalStarted = 4;
    private const byte IsDiscovered = 1;
    private const byte IsUnlisted = 2;

    public static byte[] Encode(PeerReport report)
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes, Encoding.UTF8);
        ReadOnlySpan<long> numbers =
        [
            report.Node.Value, report.Incarnation, report.RunId, report.Cluster, report.Last.Term.Value, report.Last.Index.Value, report.Leader.Value,
            report.JoinTarget.Value,
        ];
        foreach (long number in numbers)
            writer.Write(number);
        foreach (LogFormat format in new[] { report.Formats.Min, report.Formats.Max })
        {
            writer.Write((ushort)format.Library);
            writer.Write((ushort)format.Machine);
        }

        writer.Write((byte)((report.HasCluster ? HasCluster : 0) | (report.MayBootstrap ? MayBootstrap : 0) | (report.IsProposalStarted
            ? IsProposalStarted
            : 0)));
        Write(writer, report.Proposal is null ? [] : ConfigurationCodec.Encode(report.Proposal));
        Write(writer, Encoding.UTF8.GetBytes(report.Address));
        Write(writer, Encoding.UTF8.GetBytes(report.LeaderAddress));
        Write(writer, Encoding.UTF8.GetBytes(report.Objection));
        writer.Write((ushort)report.KnownAddresses.Count);
        foreach (string address in report.KnownAddresses)
            Write(writer, Encoding.UTF8.GetBytes(address));
        if (report.Route is { } route)
        {
            writer.Write((byte)((route.IsDiscovered ? IsDiscovered : 0) | (route.IsUnlisted ? IsUnlisted : 0)));
            writer.Write(route.TranslatedRun);
            Write(writer, Encoding.UTF8.GetBytes(route.Dialed));
            Write(writer, Encoding.UTF8.GetBytes(report.Zone ?? ""));
            writer.Write(report.Ordinal ?? -1);
        }

        return bytes.ToArray();
    }

    /// <summary>Returns null if the bytes are not a valid report. Trailing bytes are ignored, so that later versions can append fields.</summary>
    public static PeerReport? Decode(byte[] bytes)
    {
        using BinaryReader reader = new(new MemoryStream(bytes), Encoding.UTF8);
        try
        {
            return Read(reader) is { } report && IsValid(report) ? report : null;
        }
        catch (EndOfStreamException)
        {
            return null;
        }
    }

    private static PeerReport? Read(BinaryReader reader)
    {
        long[] numbers = [.. Enumerable.Range(0, 8).Select(_ => reader.ReadInt64())];
        LogFormatRange formats = new(new(reader.ReadUInt16(), reader.ReadUInt16()), new(reader.ReadUInt16(), reader.ReadUInt16()));
        byte flags = reader.ReadByte();
        Configuration? proposal = null;
        if (numbers[4..].Any(static number => number < 0)
            || (ReadBytes(reader) is { Length: > 0 } encoded && !ConfigurationCodec.TryDecode(encoded, out proposal)))
        {
            return null;
        }

        return new PeerReport
        {
            Node = new NodeId(numbers[0]),
            Incarnation = numbers[1],
            RunId = numbers[2],
            Cluster = numbers[3],
            Last = new LogPosition(new Term(numbers[4]), new LogIndex(numbers[5])),
            Leader = new NodeId(numbers[6]),
            JoinTarget = new NodeId(numbers[7]),
            Formats = formats,
            HasCluster = (flags & HasCluster) != 0,
            MayBootstrap = (flags & MayBootstrap) != 0,
            IsProposalStarted = (flags & IsProposalStarted) != 0,
            Proposal = proposal,
            Address = ReadText(reader),
            LeaderAddress = ReadText(reader),
            Objection = ReadText(reader),
            KnownAddresses = [.. Enumerable.Range(0, reader.ReadUInt16()).Select(_ => ReadText(reader))],
            Route = HasMore(reader) ? ReadRoute(reader) : null,
            Zone = HasMore(reader) && ReadText(reader) is { Length: > 0 } zone ? zone : null,
            Ordinal = HasMore(reader) && reader.ReadInt32() is >= 0 and var ordinal ? ordinal : null,
        };
    }

    private static bool HasMore(BinaryReader reader) => reader.BaseStream.Position < reader.BaseStream.Length;

    private static ProbeRoute ReadRoute(BinaryReader reader)
    {
        byte flags = reader.ReadByte();
        return new ProbeRoute((flags & IsDiscovered) != 0)
        {
            IsUnlisted = (flags & IsUnlisted) != 0,
            TranslatedRun = reader.ReadInt64(),
            Dialed = ReadText(reader),
        };
    }

    private static bool IsValid(PeerReport report) =>
        report.Node.Value > 0 && report.Formats.IsValid && report.Proposal is not { Identity: 0 } && report.KnownAddresses.All(IsAddress)
        && (report.Address.Length == 0 || IsAddress(report.Address)) && (report.LeaderAddress.Length == 0 || IsAddress(report.LeaderAddress))
        && (report.Route is not { Dialed.Length: > 0 } route || IsAddress(route.Dialed));

    private static bool IsAddress(string text) => MemberAddress.IsValid(text) && MemberEndPoint.TryParse(text, out _);

    private static void Write(BinaryWriter writer, byte[] field)
    {
        writer.Write(checked((ushort)field.Length));
        writer.Write(field);
    }

    private static byte[] ReadBytes(BinaryReader reader)
    {
        byte[] field = new byte[reader.ReadUInt16()];
        reader.BaseStream.ReadExactly(field);
        return field;
    }

    private static string ReadText(BinaryReader reader) => Encoding.UTF8.GetString(ReadBytes(reader));
}
