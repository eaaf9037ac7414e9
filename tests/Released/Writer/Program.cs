using System.Diagnostics;
using RaftKv;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Released;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

// Writes what a release leaves behind into the directory that is named: see ../README.md.
string target = Path.GetFullPath(args.Single());
Directory.CreateDirectory(target);

await SessionWriter.WriteAsync(target);
await ForcedWriter.WriteAsync(target);
await ServerWriter.WriteAsync(target);
await ApplicationWriter.WriteAsync(target);
await BackupWriter.WriteAsync(target);
await BackupWriter.WriteChangedLeasesAsync(target);
await File.WriteAllTextAsync(Path.Combine(target, "written.txt"), $"{TimeProvider.System.GetUtcNow():O}");
await BillingWriter.WriteAsync(target);
await ReminderWriter.WriteAsync(target);
await SpaceWriter.WriteEndedLeaseAsync(target);
await SpaceWriter.WriteSkewedAsync(target);
await WordCountWriter.WriteBackupAsync(target);
await WordCountWriter.WriteSeededAsync(target);

// These replicas use the ports of the cluster below, so they stop first.
KeyValueStore[] replicas =
    await Task.WhenAll(Layout.Members.Select(replica => KeyValueStore.OpenAsync(Layout.Replica(Path.Combine(target, "peers"), replica))));
await FillAsync(replicas[0]);
await DescribeAsync(replicas[2], "peers");
await File.WriteAllTextAsync(Path.Combine(target, "peers.members.txt"), Contents.DescribeMembers(replicas[2]));
await Task.WhenAll(replicas.Select(replica => replica.DisposeAsync().AsTask()));

KeyValueStore onSqlite = await KeyValueStore.OpenAsync(Layout.OnSqlite(Path.Combine(target, "sqlite")));
await FillAsync(onSqlite);
await DescribeAsync(onSqlite, "sqlite");

await using (KeyValueStore closed = await KeyValueStore.OpenAsync(Layout.Alone(Path.Combine(target, "closed"))))
{
    await FillAsync(closed);
    await DescribeAsync(closed, "closed");
    await using FileStream backup = File.Create(Path.Combine(target, "backup.bin"));
    await closed.BackupAsync(backup);
}

KeyValueStore killed = await KeyValueStore.OpenAsync(Layout.Alone(Path.Combine(target, "killed")));
await FillAsync(killed);
await DescribeAsync(killed, "killed");

List<KeyValueStore> members = [.. await Task.WhenAll(Layout.Members[..2].Select(OpenMemberAsync))];
await FillAsync(members[0]);
members.Add(await OpenMemberAsync(Layout.Members[2]));
using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(50));
while (members[0].Members.List().Count(member => member.Kind == MemberKind.Voter) < 3)
    await timer.WaitForNextTickAsync();
await members[2].PutAsync("after/joining", "three members");
await DescribeAsync(members[2], "cluster");

NodeHost host = await NodeHost.OpenAsync(new RaftNodeOptions { DataDirectory = Path.Combine(target, "host"), ClusterId = Layout.ClusterId });
foreach (GroupId group in Layout.Groups)
{
    KeyValueStateMachine? machine = null;
    RaftNode node = await host.StartGroupAsync(
        group, [host.NodeId], directory => machine = new KeyValueStateMachine(directory, new MvccOptions { CheckpointBytes = 64 * 1024 }));
    KeyValueStore store = KeyValueStore.Over(node, machine!, new KeyValueStoreOptions());
    await FillAsync(store);
    await store.PutAsync("group", $"{group.Value}");
    await DescribeAsync(store, $"host.{group.Value}");
}

// These stores stay open, so they come last. Otherwise their keys would expire, and idle time would cause checkpoints.
await ObjectWriter.WriteAsync(target);
await ShopWriter.WriteAsync(target);
await WordCountWriter.WriteAsync(target);
await SpaceWriter.WriteFullAsync(target);
await WebhookWriter.WriteAsync(target);
LocalWriter.Write(target);

// All that still run end as a process that is killed leaves them: the log holds more than the last checkpoint.
Process.GetCurrentProcess().Kill();

Task<KeyValueStore> OpenMemberAsync(NodeId member) => KeyValueStore.OpenAsync(Layout.Member(Path.Combine(target, "cluster"), member));

async Task DescribeAsync(KeyValueStore store, string name) =>
    await File.WriteAllTextAsync(Path.Combine(target, name + ".txt"), await Contents.DescribeAsync(store));

// Keys that are put, put over and deleted; transactions, also nested; values that fill several pages; a compaction in the middle.
static async Task FillAsync(KeyValueStore store)
{
    for (int round = 0; round < 4; round++)
    {
        for (int i = 0; i < 40; i += 1 + round)
            await store.PutAsync($"orders/{i:d3}", $"order {i}, round {round}");
        await store.PutAsync("large", new string((char)('a' + round), 20_000));
        await store.DeleteAsync($"orders/{7 * round:d3}");
        await store.DeleteAsync(KeyRange.Between($"orders/03{round}", $"orders/03{round + 2}"));
        await store.TransactAsync(Transaction.When(Compare.Value("large").NotEqual("nothing"))
            .Then(
                Operation.Put("moved/from", $"{round}"),
                Operation.Nested(Transaction.When(Compare.Version("moved/to").Greater(0))
                    .Then(Operation.Delete("moved/to"))
                    .Else(Operation.Put("moved/to", "here"))))
            .Else(Operation.Put("never", "written")));
        if (round == 1)
            await store.CompactAsync(store.Status.Revision - 20);
    }

    await store.PutAsync("ключ/键", "größe");
    await store.PutAsync("empty", "");
}
