using RaftKv.Objects;

namespace RaftKv.Released;

/// <summary>Writes a store with two replicated objects: one that consists of commands only, and one with a snapshot and later commands.</summary>
internal static class ObjectWriter
{
    public static async Task WriteAsync(string target)
    {
        // Not disposed: an orderly shutdown would replace the objects' commands with a snapshot.
        KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(Path.Combine(target, "objects")));
        foreach (string name in Layout.Objects)
        {
            using ReplicatedObject<Bank> bank = store.OpenObject<Bank, BankJson>(name);
            await bank.ExecuteAsync(new Transfer("reserve", "ada", 100));
            if (name == "with-snapshot")
                await bank.SnapshotAsync();
            await bank.ExecuteAsync(new Transfer("ada", "bob", 30));
            await OverdrawAsync(bank);
            await bank.ExecuteAsync(new Transfer("bob", "eve", 5));
            await File.WriteAllTextAsync(Path.Combine(target, $"objects.{name}.txt"), await bank.QueryAsync(Bank.Describe));
        }
    }

    private static async Task OverdrawAsync(ReplicatedObject<Bank> bank)
    {
        try
        {
            await bank.ExecuteAsync(new Transfer("bob", "eve", 31));
        }
        catch (InvalidOperationException)
        {
            return;
        }

        throw new InvalidDataException("The overdraft was accepted.");
    }
}
