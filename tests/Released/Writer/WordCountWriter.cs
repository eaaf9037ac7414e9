using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Released;

/// <summary>Writes a node with a checkpoint of an <see cref="InMemoryStateMachine"/>, and with later commands in its log (words).</summary>
internal static class WordCountWriter
{
    public static async Task WriteAsync(string target)
    {
        string directory = Path.Combine(target, "words");
        await using (RaftNode first = await WordCountMachine.StartAsync(directory, new WordCountMachine { CheckpointBytes = 1024 }))
        {
            for (int i = 0; i < 100; i++)
                await WordCountMachine.CountAsync(first, $"word{i * i % 7}");
        }

        // Not disposed: the kill leaves its commands in the log only.
        WordCountMachine machine = new();
        RaftNode node = await WordCountMachine.StartAsync(directory, machine);
        foreach (string word in (string[])["word1", "größe", "größe"])
            await WordCountMachine.CountAsync(node, word);
        await File.WriteAllTextAsync(directory + ".txt", machine.Describe());
    }

    /// <summary>Writes the backup of another node (words-backup). A backup of the first node could cause a checkpoint there.</summary>
    public static async Task WriteBackupAsync(string target)
    {
        string directory = Path.Combine(target, "words-backup");
        WordCountMachine machine = new();
        await using (RaftNode node = await WordCountMachine.StartAsync(directory, machine))
        {
            foreach (string word in (string[])["saved", "größe", "größe"])
                await WordCountMachine.CountAsync(node, word);
            await using FileStream backup = File.Create(directory + ".bin");
            await node.BackupAsync(backup);
            await File.WriteAllTextAsync(directory + ".txt", machine.Describe());
        }
        Directory.Delete(directory, recursive: true);
    }

    /// <summary>Writes a node that began with a file at position zero, so that its log alone cannot rebuild its state (seeded-words).</summary>
    public static async Task WriteSeededAsync(string target)
    {
        string directory = Path.Combine(target, "seeded-words");
        ClusterRecovery.Found(WordCountMachine.Options(directory), static folder =>
        {
            File.WriteAllText(Path.Combine(folder.Path, RecoveryLayout.SeedFile), "in no log entry");
            return LogPosition.Zero;
        });
        await using RaftNode node = await WordCountMachine.StartAsync(directory, new WordCountMachine());
    }
}
