using System.Collections.Concurrent;
using System.Text;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Objects;

/// <summary>Asks members, by datagrams, whether they run an object. Members of release 4ad1ca47 never respond.</summary>
/// <param name="node">This member.</param>
/// <param name="answer">Returns this member's response for an object name.</param>
internal sealed class MemberProbe(IRaftNode node, Func<string, MemberProbe.Answer> answer)
{
    private const byte Marker = 3;
    private const int Repeats = 4;

    private static readonly TimeSpan RepeatInterval = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<long, Round> _rounds = new();

    public static bool Is(ReadOnlySpan<byte> datagram) => datagram is [Marker, ..];

    /// <summary>Queries every member except witnesses, for up to a second.</summary>
    /// <returns>The response of each such member; null for one that did not respond.</returns>
    public async Task<Dictionary<long, Answer?>> AskAsync(string name)
    {
        long[] members = [.. node.Members.List().Where(static one => one.Kind != MemberKind.Witness).Select(static one => one.NodeId.Value)];
        long number = node.DrawNumber();
        Round round = _rounds[number] = new Round(members);
        ReadOnlyMemory<byte> question = Encode(number, isAnswer: false, writer => writer.Bytes(Encoding.UTF8.GetBytes(name)));
        round.Take(node.Status.NodeId.Value, answer(name));
        for (int i = 0; i < Repeats && !round.Complete.Task.IsCompleted && !node.Stopped.IsCompleted; i++)
        {
            foreach (long member in members.Where(member => !round.Answers.ContainsKey(member)))
                node.SendDatagram(new NodeId(member), question);
            await Task.WhenAny(round.Complete.Task, Task.Delay(RepeatInterval, node.Time)).InPlace();
        }
        _rounds.TryRemove(number, out _);
        return members.ToDictionary(static member => member, member => round.Answers.GetValueOrDefault(member));
    }

    public void Hear(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        WireReader reader = new(datagram[1..]);
        (long number, bool isAnswer) = (reader.Fixed(), reader.Flag());
        if (isAnswer)
        {
            _ = reader.Fixed();
            Answer heard = new(reader.Flag() ? (int)reader.Varint(int.MaxValue) : null);
            if (!reader.Failed && _rounds.TryGetValue(number, out Round? round))
                round.Take(from.Value, heard);
        }
        else if (Encoding.UTF8.GetString(reader.Bytes().Span) is var name && !reader.Failed)
        {
            node.SendDatagram(from, Encode(number, isAnswer: true, answer(name).Write));
        }
    }

    private static ReadOnlyMemory<byte> Encode(long number, bool isAnswer, Action<WireWriter> body) => WireWriter.Write(writer =>
    {
        writer.Byte(Marker);
        writer.Fixed(number);
        writer.Flag(isAnswer);
        body(writer);
    });

    /// <param name="LatestVersion">
    /// The lowest <see cref="IObjectRunner.LatestVersion"/> among the member's replicas of the object, or null if it runs none.
    /// </param>
    internal sealed record Answer(int? LatestVersion)
    {
        public void Write(WireWriter writer)
        {
            writer.Fixed(0);
            writer.Flag(LatestVersion is not null);
            if (LatestVersion is { } version)
                writer.Varint(version);
        }
    }

    private sealed class Round(long[] members)
    {
        public ConcurrentDictionary<long, Answer> Answers { get; } = new();

        public TaskCompletionSource Complete { get; } = new();

        public void Take(long member, Answer answer)
        {
            Answers[member] = answer;
            if (members.All(Answers.ContainsKey))
                Complete.TrySetResult();
        }
    }
}
