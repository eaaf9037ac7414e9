using System.Runtime.CompilerServices;
using RaftKv;
using RaftKv.Tests.Objects.Upgrades;

// Takes a bank through an upgrade, a rollback and a migration, with a restart at each. The exit code is 1 if a balance or a warning is wrong.
DirectoryInfo folder = Directory.CreateTempSubdirectory("raftkv-bank");
bool isRight = true;
int payments = 0;
foreach (int build in (int[])[1, 2, 1, 2, 3, 3])
{
    await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = folder.FullName });
    using BankReplica bank = BankReplica.Open(store, build);
    await bank.PayAsync(new Pay($"{++payments}", "ada", 1));
    try
    {
        await bank.PayAsync(new Pay("rejected", "ada", -1));
    }
    catch (ArgumentOutOfRangeException rejected)
    {
        Console.WriteLine($"Rejected as expected: {rejected.ParamName}");
    }
    // After the rollback the first build keeps what the second has stored, and takes no snapshot.
    bool isRolledBack = payments == 3;
    if (!isRolledBack)
        await bank.SnapshotAsync();
    (long balance, int notes, int? flags) = await bank.QueryAsync(state => (state.Accounts["ada"], state.Notes.Count, (state as Bank2)?.Flags.Count));
    Console.WriteLine($"Build {build}: balance {balance}, {notes} notes, {flags ?? 0} flags. {bank.Warning}");
    isRight &= balance == payments * (build == 3 ? 100 : 1) && notes == payments && (bank.Warning is not null) == isRolledBack;
}
folder.Delete(recursive: true);
Console.WriteLine($"{(isRight ? "Passed" : "Failed")} {(RuntimeFeature.IsDynamicCodeSupported ? "with the JIT compiler" : "as native code")}.");
return isRight ? 0 : 1;
