using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Released;

/// <summary>An application with a job, queues with retries and dead letters, an outbox, encrypted backups and an erasure.</summary>
internal static class BillingUse
{
    public static async Task RunAsync(string directory)
    {
        QueueHandlerOptions retries = new() { AttemptsMax = 2, RetryDelay = TimeSpan.FromSeconds(1), TimeToLive = TimeSpan.FromMinutes(10) };
        using (IHost host = await Billing.StartAsync(
            directory, TimeProvider.System, raftKv => raftKv.AddQueueHandler<int, Charge>("charges", BillingJson.Default.Int32, retries)))
        {
            KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();
            await Billing.FillQueueAsync(store);
            Console.Write(await Billing.DrainQueueAsync(store));
            await store.Queues.RequeueDeadLetterAsync(Billing.Queue, (await store.Queues.ListDeadLettersAsync(Billing.Queue).SingleAsync()).Id);
            Console.Write(await Billing.DrainQueueAsync(store));

            await store.TransactAsync(Transaction.Always(await store.Queues.PrepareEnqueueAsync("charges", 42, BillingJson.Default.Int32)));
            await Billing.WaitForKeysAsync(store, "charged", 1);
            Console.WriteLine($"handler: {(await store.GetAsync("charged"))!.ValueText}");

            await Billing.WaitForKeysAsync(store, "runs/", 2);
            Console.WriteLine($"job: each due time once {(await store.RangeAsync(KeyRange.Prefix("runs/"))).Items.All(run => run.Version == 1)}");
            await host.StopAsync();
        }

        await EraseAndRestoreAsync(directory);
    }

    private static async Task EraseAndRestoreAsync(string directory)
    {
        string backups = Path.Combine(directory, "backups");
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(directory, "erased"),
            RequestTimeout = TimeSpan.FromMinutes(1),
            Backup = new BackupOptions { Folder = backups, Interval = TimeSpan.FromSeconds(1) },
            BackupEncryptionKey = Billing.BackupKey,
        }))
        {
            await store.PutAsync("kept", new string('k', 5000));
            await store.PutAsync("secret", "to be erased");
            await store.DeleteAsync("secret");
            ErasureStatus erasure = await store.EraseAsync();
            Console.WriteLine($"erasure: complete {erasure.IsComplete}, member {erasure.Members.Single().IsDone}, backup {erasure.Backup!.IsSaved}");
        }

        KeyValueStoreOptions options = new() { DataDirectory = Path.Combine(directory, "restored"), RequestTimeout = TimeSpan.FromMinutes(1) };
        RestorePoint.Find(new RestoreOptions { Folder = backups, EncryptionKey = Billing.BackupKey }).Restore(options);
        await using KeyValueStore restored = await KeyValueStore.OpenAsync(options);
        Console.WriteLine($"restored: {(await restored.GetAsync("kept"))!.Value.Length} bytes, erased {await restored.GetAsync("secret") is null}");
    }

    internal sealed class Charge : IQueueHandler<int>
    {
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken)
        {
            if (!delivery.IsLastAttempt)
                throw new InvalidOperationException("The card was declined.");
            delivery.CommitOnCompletion(Transaction.Always(Operation.Put("charged", $"{delivery.Value} at attempt {delivery.Attempt}")));
            return Task.CompletedTask;
        }
    }
}

[JsonSerializable(typeof(int))]
internal sealed partial class BillingJson : JsonSerializerContext;
