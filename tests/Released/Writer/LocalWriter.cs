using RaftKv.Storage.Local;

namespace RaftKv.Released;

/// <summary>Writes local stores and a backup. The last commits of local-killed and local-small are only in their logs.</summary>
internal static class LocalWriter
{
    public static void Write(string target)
    {
        Fill(Path.Combine(target, "local-closed")).Dispose();
        Fill(Path.Combine(target, "local-killed")).Dispose();
        // Not disposed: the kill leaves the second filling in the log only.
        Fill(Path.Combine(target, "local-killed"));
        WriteSmallWithBackup(Path.Combine(target, "local-small"), Path.Combine(target, "local-backup"));
    }

    // The store logs too little for its segments to grow.
    private static void WriteSmallWithBackup(string directory, string backup)
    {
        LocalStore store = LocalStore.Open(directory);
        for (int i = 0; i < 60; i++)
            store.Put($"notes/{i % 25:d2}", $"note {i}");
        store.Commit(new LocalBatch().DeletePrefix("notes/2").Put("large", new string('n', 20_000)));
        store.Backup(backup);
        File.WriteAllText(backup + ".txt", Contents.Describe(store));
        store.Commit(new LocalBatch().Delete("notes/03").Put("notes/04", "after the backup"));
        File.WriteAllText(directory + ".txt", Contents.Describe(store));
    }

    private static LocalStore Fill(string directory)
    {
        LocalStore store = LocalStore.Open(directory);
        for (int round = 0; round < 3; round++)
        {
            for (int i = 0; i < 40; i += 1 + round)
                store.Put($"orders/{i:d3}", $"order {i}, after revision {store.Revision}");
            store.Put("large", new string((char)('a' + round), 200_000));
            store.Delete($"orders/{7 * round:d3}");
            store.Commit(new LocalBatch().DeletePrefix("orders/03").Put("ключ/键", "größe").Put("empty", ""));
        }

        store.Put([0, 0xFF], [0xFF, 0]);
        File.WriteAllText(directory + ".txt", Contents.Describe(store));
        return store;
    }
}
