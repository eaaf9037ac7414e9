using System.Collections.Concurrent;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Diagnostics;

/// <summary>
/// Requests diagnostic data from members, and responds to their requests. It uses datagrams, so it needs no leader and writes nothing.
/// </summary>
/// <param name="node">This member.</param>
/// <param name="describe">
/// Returns this member's facts, including a hash up to the given revision unless that is 0. It may be slow, and must not throw.
/// </param>
internal sealed class FactsExchange(IRaftNode node, Func<long, MemberFacts> describe)
{
    // The maximum number of requests served at once. Further requests are dropped, and their senders retry.
    private const int AnswersMax = 8;

    private static readonly TimeSpan RepeatInterval = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<long, Round> _rounds = new();
    private readonly Lock _lock = new();
    private readonly HashSet<(NodeId Asker, long Number)> _answering = [];
    private bool _isHashing;

    /// <summary>Repeats a request until all expected members have responded, or the timeout expires.</summary>
    /// <param name="members">The members to query, which may include this one.</param>
    /// <param name="expected">The subset of members to wait for.</param>
    /// <param name="hashRevision">See <see cref="FactsMessage.HashRevision"/>.</param>
    /// <param name="patience">The timeout.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<List<MemberFacts>> AskAsync(
        IReadOnlyList<NodeId> members, IReadOnlyList<NodeId> expected, long hashRevision, TimeSpan patience, CancellationToken cancellationToken)
    {
        FactsMessage question = new(node.DrawNumber(), hashRevision, null);
        Round round = _rounds[question.Number] = new Round(expected);
        // The timeout counts retries instead of elapsed time, so that a pause of this process does not use it up.
        long repeatsLeft = (long)(patience / RepeatInterval);
        try
        {
            using ITimer repeats = node.Time.CreateTimer(
                _ =>
                {
                    if (Interlocked.Decrement(ref repeatsLeft) > 0)
                        Ask(members, round, question);
                    else
                        round.Ended.TrySetResult();
                },
                null, RepeatInterval, RepeatInterval);
            Ask(members, round, question);
            await round.Ended.Task.WaitAsync(cancellationToken).InPlace();
            return [.. round.Answers.Values.OrderBy(static facts => facts.Id)];
        }
        finally
        {
            _rounds.TryRemove(question.Number, out _);
        }
    }

    /// <summary>Handles a datagram from another member.</summary>
    public void Hear(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        if (FactsMessage.Decode(datagram.Span) is not { } message)
            return;
        if (message.Facts is null)
            BeginAnswer(from, message);
        else
            Take(from, message);
    }

    private void Ask(IReadOnlyList<NodeId> members, Round round, FactsMessage question)
    {
        foreach (NodeId member in members.Where(member => !round.Answers.ContainsKey(member)))
        {
            if (member == node.Status.NodeId)
                BeginAnswer(member, question);
            else
                node.SendDatagram(member, question.Encode());
        }
    }

    private void Take(NodeId from, FactsMessage answer)
    {
        if (answer.Facts!.Id != from.Value || !_rounds.TryGetValue(answer.Number, out Round? round))
            return;
        round.Answers[from] = answer.Facts;
        if (round.Expected.All(round.Answers.ContainsKey))
            round.Ended.TrySetResult();
    }

    // Collects the facts on a read thread, because connection and timer threads must not block on the disk.
    private void BeginAnswer(NodeId asker, FactsMessage question)
    {
        bool hashes = question.HashRevision > 0;
        lock (_lock)
        {
            if (node.Status.StopReason is not null || _answering.Count == AnswersMax || (hashes && _isHashing)
                || !_answering.Add((asker, question.Number)))
                return;
            _isHashing |= hashes;
        }
        node.ContinueRead(() => Answer(asker, question));
    }

    private void Answer(NodeId asker, FactsMessage question)
    {
        FactsMessage answer = question with { Facts = describe(question.HashRevision) };
        lock (_lock)
        {
            _answering.Remove((asker, question.Number));
            _isHashing &= question.HashRevision <= 0;
        }
        if (asker == node.Status.NodeId)
            Take(asker, answer);
        else if (answer.Encode() is { Length: <= IRaftNode.DatagramBytesMax } datagram)
            node.SendDatagram(asker, datagram);
    }

    private sealed record Round(IReadOnlyList<NodeId> Expected)
    {
        public ConcurrentDictionary<NodeId, MemberFacts> Answers { get; } = new();

        public TaskCompletionSource Ended { get; } = new();
    }
}
