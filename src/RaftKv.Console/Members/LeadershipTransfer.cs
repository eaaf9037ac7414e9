using System.Globalization;
using System.Text;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Records;

namespace RaftKv.WebConsole.Members;

/// <summary>Brings an operator's wish for another leader to the present one, through a record of the store.</summary>
internal sealed class LeadershipTransfer(KeyValueStore store)
{
    private const string Handover = "console/handover";

    private static readonly TimeSpan Attention = TimeSpan.FromSeconds(10);

    /// <summary>Has the leader hand over to another member, wherever this is asked.</summary>
    public async Task HandOverAsync(NodeId target, CancellationToken cancellationToken)
    {
        if (store.Status is { } status && status.Leader == status.NodeId)
        {
            await store.TransferLeadershipAsync(target, cancellationToken).ConfigureAwait(false);
            return;
        }
        // The term keeps an order that was read late from the next leader.
        byte[] order = Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{store.Status.Term} {target}"));
        await store.Records.ChangeAsync([new RecordChange { Name = Handover, Value = order }], cancellationToken).ConfigureAwait(false);
        using CancellationTokenSource patience = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        patience.CancelAfter(Attention);
        try
        {
            await foreach (LeaderChange change in store.WatchLeaderAsync(patience.Token).ConfigureAwait(false))
            {
                if (change.Leader == target)
                    return;
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new RaftKvException(
                $"Member {target} did not take over within {Attention.TotalSeconds} seconds. Its log may lack too much, or the leader's application "
                + "maps no console.",
                WriteOutcome.Unknown, store.Leader) { Error = RaftKvError.Timeout };
        }
    }

    /// <summary>On the leader, carries out what was asked of another member.</summary>
    public async Task ObeyAsync(CancellationToken stopping)
    {
        try
        {
            if (store.Leader == store.Status.NodeId
                && await store.Records.GetAsync(Handover, serializable: true, stopping).ConfigureAwait(false) is { } order)
                await HandOverAsync(order, stopping).ConfigureAwait(false);
        }
        catch (RaftKvException)
        {
            // Whoever asked is told that it did not happen in time.
        }
    }

    private async Task HandOverAsync(StoreRecord order, CancellationToken stopping)
    {
        // Taken first, so that nobody carries it out twice.
        RecordChange taken = new() { Name = Handover, IsDeletion = true, Version = order.Version };
        if (await store.Records.ChangeAsync([taken], stopping).ConfigureAwait(false) is null)
            return;
        string[] words = Encoding.UTF8.GetString(order.Value.Span).Split(' ');
        if (words[0] == store.Status.Term.ToString())
            await store.TransferLeadershipAsync(new NodeId(long.Parse(words[1], CultureInfo.InvariantCulture)), stopping).ConfigureAwait(false);
    }
}
