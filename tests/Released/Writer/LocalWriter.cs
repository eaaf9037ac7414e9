using RaftKv.Storage.Local;

namespace RaftKv.Released;

/// <summary>Writes two local stores: local-closed, and local-killed, whose last commits are only in its log.</summary>
internal static class LocalWriter
{
    public static void Write(string target)
    {
        Fill(Path.Combine(target, "local-closed")).Dispose();
        Fill(Path.Combine(target, "local-killed")).Dispose();
        // Not disposed: the kill leaves the second filling in the log only.
        Fill(Path.Combine(target, "local-killed"));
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
