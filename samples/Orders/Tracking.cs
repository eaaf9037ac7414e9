using System.Globalization;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Samples.Orders;

/// <summary>Polls for new parcels, and sends each one tracking notice. The parcels are divided into partitions, which the replicas share.</summary>
internal sealed class Tracking(IKeyValueStore store) : IPartitionWorker
{
    private const string Notices = "notices/";

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(2);

    /// <summary>How many notices were sent. A parcel that got two would count twice.</summary>
    public static async Task<string> CountNoticesAsync(IKeyValueStore store) =>
        $"{(await store.RangeAsync(KeyRange.Prefix(Notices))).Items.Sum(static notice => notice.Version)}";

    public async Task RunAsync(PartitionOwnership partition, CancellationToken cancellationToken)
    {
        // The previous owner may have been any replica, so the work resumes from its checkpoint.
        string checkpoint = $"tracking/{partition.Count}/{partition.Index}";
        while (true)
        {
            await SendNoticesAsync(partition, checkpoint, cancellationToken);
            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    private async Task SendNoticesAsync(PartitionOwnership partition, string checkpoint, CancellationToken cancellationToken)
    {
        KeyValue? stored = await store.GetAsync(checkpoint, cancellationToken: cancellationToken);
        long storedAt = stored?.ModRevision ?? 0;
        RangeOptions newer = new()
        {
            ModRevisionMin = long.Parse(stored?.ValueText ?? "0", CultureInfo.InvariantCulture) + 1, SortBy = SortBy.ModRevision, KeysOnly = true,
        };
        RangeResult parcels = await store.RangeAsync(KeyRange.Prefix(Shipping.Parcels), newer, cancellationToken);
        foreach (IGrouping<long, KeyValue> shipped in parcels.Items.Where(parcel => partition.Contains(parcel.KeyText))
            .GroupBy(static parcel => parcel.ModRevision))
        {
            // The notices and the checkpoint are atomic. They are rejected if the partition has been lost, or an operator has moved the checkpoint.
            Operation[] notices = [.. shipped.Select(static parcel => Operation.Put(Notices + parcel.KeyText, "on its way"))];
            TransactionResult sent = await partition.TransactAsync(
                Transaction.When(Compare.ModRevision(checkpoint).Equal(storedAt)).Then([.. notices, Operation.Put(checkpoint, $"{shipped.Key}")]),
                cancellationToken);
            if (!sent.Succeeded)
                return;
            storedAt = sent.Revision;
        }
    }
}
