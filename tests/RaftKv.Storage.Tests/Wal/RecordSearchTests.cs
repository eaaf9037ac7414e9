using RaftKv.Raft;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>Tests that the search for the next record after damage never skips a possible record.</summary>
public class RecordSearchTests
{
    private const uint Seed = 0x1234_5678;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(255)]
    public void A_record_is_found_at_any_offset(int filling)
    {
        var random = new SplittableRandom(1);
        for (int at = 0; at <= 1024 - WalRecordHeader.SizeBytes; at += WalRecordHeader.AlignmentBytes)
        {
            var bytes = new byte[1024 + random.Next(8)];
            Fill(bytes, filling, random);
            WriteHeader(bytes.AsSpan(at), at, random);
            Assert.Equal(at, Search(bytes));
        }
    }

    [Fact]
    public void A_search_that_finds_no_record_stops_where_a_header_no_longer_fits()
    {
        var random = new SplittableRandom(2);
        for (int length = 0; length < 300; length++)
        {
            int found = WalRecordHeader.FindPossibleHeader(new byte[length]);
            Assert.InRange(found, Math.Max(0, length - WalRecordHeader.SizeBytes + 1), Math.Max(0, length));
            Assert.Equal(0, found % WalRecordHeader.AlignmentBytes);
            var noise = new byte[length];
            Fill(noise, 1, random);
            Assert.Equal(-1, Search(noise));
        }
    }

    private static int Search(ReadOnlySpan<byte> bytes)
    {
        for (int at = 0; at + WalRecordHeader.SizeBytes <= bytes.Length; at += WalRecordHeader.AlignmentBytes)
        {
            at += WalRecordHeader.FindPossibleHeader(bytes[at..]);
            if (at + WalRecordHeader.SizeBytes <= bytes.Length
                && WalRecordHeader.TryDecode(bytes[at..], Seed, WalSegmentHeader.HeaderAreaBytes + at, out _))
                return at;
        }

        return -1;
    }

    private static void Fill(Span<byte> bytes, int filling, SplittableRandom random)
    {
        for (int i = 0; i < bytes.Length; i++)
            bytes[i] = filling == 1 ? (byte)random.Next(256) : (byte)filling;
    }

    private static void WriteHeader(Span<byte> header, int at, SplittableRandom random)
    {
        var written = new WalRecordHeader
        {
            PayloadLength = random.Next(1 << 20),
            Type = (WalRecordType)(1 + random.Next((int)WalRecordType.Repair)),
            Flags = (WalRecordFlags)random.Next(4),
            Kind = (byte)random.Next(256),
            GroupId = random.Next(1000),
            Index = random.Next(1 << 20),
            Tag = random.Next(1000),
        };
        written.WriteWithoutChecksum(header);
        WalRecordHeader.WriteChecksum(header, Seed, WalSegmentHeader.HeaderAreaBytes + at);
    }
}
