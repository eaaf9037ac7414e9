using RaftKv.Coordination;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Partitioning;
using RaftKv.Hosting.Work;

namespace RaftKv.Hosting.Tests;

/// <summary>The operator's lists of jobs, partitions and queues.</summary>
public sealed class WorkListingTests
{
    [Fact]
    public void A_foreign_binary_key_is_left_out_and_fails_no_list() => SimulatedMember.Run(async member =>
    {
        (KeyValueStore store, WorkPrefix prefix) = (member.Store, WorkPrefix.Default);
        await store.Queues.EnqueueAsync("mails", new byte[1]);
        await store.PutAsync($"{prefix.Queues}mails", "");
        foreach (string folder in (string[])[prefix.Jobs, prefix.Partitions, prefix.Queues])
            await store.PutAsync((byte[])[.. KeyRange.ToUtf8(folder), 0xE9, .. "/state"u8], new byte[] { 0xFF });

        JobAndQueueAdminHandler handler = new(store, store.TimeProvider, prefix);

        Assert.Empty((await new JobAdministrator(store, store.TimeProvider).ListAsync(null, CancellationToken.None)).Jobs);
        Assert.Empty((await new PartitionAdministrator(store, prefix.Partitions).ListAsync(CancellationToken.None)).Sets);
        Assert.Single((await handler.ListQueuesAsync(10, static _ => true, CancellationToken.None)).Queues);
    });
}
