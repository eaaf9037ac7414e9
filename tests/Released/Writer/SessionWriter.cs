using RaftKv.Housekeeping;
using RaftKv.Raft;
using RaftKv.Transactions;

namespace RaftKv.Released;

/// <summary>
/// Writes three members that have applied writes on sparse session slots in different batches (sessions). Up to machine format 9, each then stores
/// other bytes. A copy runs until the members have compared their states, and have raised a false alarm (disputed).
/// </summary>
internal static class SessionWriter
{
    public static async Task WriteAsync(string target)
    {
        string directory = Path.Combine(target, "sessions");
        KeyValueStore[] members = await OpenAllAsync(directory, TimeSpan.Zero);
        await members[0].PutAsync("before", "all three run");
        List<long> sessions = [];
        foreach (int away in (int[])[1, 2])
        {
            await members[away].ReadBarrierAsync();
            await members[away].DisposeAsync();
            long session = await members[0].OpenWriteSessionAsync();
            sessions.Add(session);
            foreach (int slot in RecoveryLayout.SparseSlots)
                await members[0].WriteOnceAsync(Operation.Put($"{session}/{slot}", "once"), new WriteId(session, slot, Sequence: 1));
            members[away] = await OpenAsync(directory, Layout.Members[away], TimeSpan.Zero);
            await members[away].ReadBarrierAsync();
        }

        await File.WriteAllTextAsync(directory + ".txt", await Contents.DescribeAsync(members[0]));
        await File.WriteAllTextAsync(directory + ".ids.txt", string.Join(' ', sessions));
        await CloseAsync(members);
        // Later releases store identical bytes, so they raise no alarm.
        if (typeof(KeyValueStore).Assembly.GetName().Version < new Version(0, 8))
            await WriteDisputedAsync(directory, Path.Combine(target, "disputed"));
    }

    private static async Task WriteDisputedAsync(string original, string directory)
    {
        foreach (string file in Directory.GetFiles(original, "*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(directory, Path.GetRelativePath(original, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }

        KeyValueStore[] members = await OpenAllAsync(directory, RecoveryLayout.ShortAttestationInterval);
        using CancellationTokenSource deadline = new(Layout.RequestTimeout);
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(50));
        while (!members.All(member => member.Alarms.Current.Any(alarm => alarm.Kind == AlarmKind.Corrupt)))
            await timer.WaitForNextTickAsync(deadline.Token);
        await CloseAsync(members);
    }

    private static Task<KeyValueStore[]> OpenAllAsync(string directory, TimeSpan attestationInterval) =>
        Task.WhenAll(Layout.Members.Select(member => OpenAsync(directory, member, attestationInterval)));

    private static Task<KeyValueStore> OpenAsync(string directory, NodeId member, TimeSpan attestationInterval) =>
        KeyValueStore.OpenAsync(RecoveryLayout.SessionMember(directory, member, attestationInterval));

    private static Task CloseAsync(KeyValueStore[] members) => Task.WhenAll(members.Select(member => member.DisposeAsync().AsTask()));
}
