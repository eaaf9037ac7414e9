using RaftKv.Node;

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
}
