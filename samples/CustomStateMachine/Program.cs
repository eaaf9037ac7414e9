using System.Net;
using RaftKv.Samples.CustomStateMachine;

// Exit codes: 0 if the audits agree and the total is correct, otherwise 1.
const int Transfers = 500;
string directory = Directory.CreateTempSubdirectory("raftkv-ledger-").FullName;
string backup = Path.Combine(directory, "ledger.backup");
IPEndPoint[] addresses = Bank.DrawAddresses();
List<long[]> audits = [];
try
{
    Console.WriteLine($"Three members, {LedgerMachine.Accounts} accounts of {LedgerMachine.OpeningBalance} each.");
    await using (Bank bank = await Bank.OpenAsync(directory, "bank", addresses))
    {
        int moved = 0;
        for (int i = 0; i < Transfers; i++)
            moved += await bank.MoveAsync(i, new Transfer(i % 8, (i * 5 + 1) % 8, 1 + (i * 7 % 60))) ? 1 : 0;
        Console.WriteLine($"{Transfers} transfers through all members: {moved} done, {Transfers - moved} refused for insufficient funds.");
        await AuditAsync(bank);
    }
    Console.WriteLine("All members stopped, and started again from their checkpoints and logs.");
    await using (Bank bank = await Bank.OpenAsync(directory, "bank", addresses))
    {
        await AuditAsync(bank);
        await bank.BackupAsync(backup);
    }
    Console.WriteLine("A new cluster started from a backup.");
    await using (Bank bank = await Bank.OpenAsync(directory, "restored-bank", addresses, backup))
        await AuditAsync(bank);

    bool isCorrect = audits[0].Sum() == LedgerMachine.Accounts * LedgerMachine.OpeningBalance && audits.All(audit => audit.SequenceEqual(audits[0]));
    Console.WriteLine(isCorrect ? "The audits agree, and nothing was lost." : "THE AUDITS DISAGREE.");
    return isCorrect ? 0 : 1;
}
finally
{
    Directory.Delete(directory, recursive: true);
}

async Task AuditAsync(Bank bank)
{
    for (int member = 0; member < Bank.Members; member++)
    {
        (long[] balances, long day) = await bank.AuditAsync(member);
        audits.Add(balances);
        Console.WriteLine($"Audit at member {member + 1} on day {day}: {string.Join(' ', balances)}, together {balances.Sum()}.");
    }
}
