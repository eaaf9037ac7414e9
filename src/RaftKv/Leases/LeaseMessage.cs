using RaftKv.Commands;

namespace RaftKv.Leases;

/// <summary>
/// The datagrams that forward lease requests: a numbered request about some leases, and the leader's responses in the same order.
/// </summary>
/// <remarks>
/// <code>version: 1 byte (1), kind: 1 byte (1 request, 2 response), number: 8 bytes, count: varint, then for each
/// request: lease: 8 bytes, whether to renew it: 1 byte; response: verdict: 1 byte, time to live and remaining: varints, milliseconds.</code>
/// </remarks>
internal static class LeaseMessage
{
    /// <summary>The maximum number of leases in a message. It fits a datagram even with the largest values.</summary>
    public const int LeasesMax = 2048;

    private const byte Version = 1;
    private const byte QuestionKind = 1;
    private const byte AnswerKind = 2;

    public static ReadOnlyMemory<byte> Question(long number, IReadOnlyList<LeaseCall> calls) => WireWriter.Write(writer =>
    {
        Begin(writer, QuestionKind, number, calls.Count);
        foreach (LeaseCall call in calls)
        {
            writer.Fixed(call.Id);
            writer.Flag(call.KeepsAlive);
        }
    });

    public static ReadOnlyMemory<byte> Answer(long number, IReadOnlyList<LeaseAnswer> answers) => WireWriter.Write(writer =>
    {
        Begin(writer, AnswerKind, number, answers.Count);
        foreach (LeaseAnswer answer in answers)
        {
            writer.Byte((byte)answer.Verdict);
            writer.Varint(answer.TimeToLive);
            writer.Varint(answer.Remaining);
        }
    });

    /// <summary>Decodes a request or a response. Both lists are null for any other datagram.</summary>
    public static (long Number, List<(long Id, bool KeepsAlive)>? Asked, List<LeaseAnswer>? Answers) Read(ReadOnlyMemory<byte> datagram)
    {
        WireReader reader = new(datagram);
        bool isKnown = reader.Byte() == Version;
        byte kind = reader.Byte();
        long number = reader.Fixed();
        int count = reader.Count(LeasesMax);
        List<(long, bool)> asked = [];
        List<LeaseAnswer> answers = [];
        for (int i = 0; i < count && !reader.Failed; i++)
        {
            if (kind == QuestionKind)
                asked.Add((reader.Fixed(), reader.Flag()));
            else
                answers.Add(new LeaseAnswer((LeaseVerdict)reader.Byte(), reader.Varint(long.MaxValue), reader.Varint(long.MaxValue)));
        }
        if (!isKnown || !reader.Complete || kind is not (QuestionKind or AnswerKind))
            return default;
        return kind == QuestionKind ? (number, asked, null) : (number, null, answers);
    }

    private static void Begin(WireWriter writer, byte kind, long number, int count)
    {
        writer.Byte(Version);
        writer.Byte(kind);
        writer.Fixed(number);
        writer.Varint(count);
    }
}
