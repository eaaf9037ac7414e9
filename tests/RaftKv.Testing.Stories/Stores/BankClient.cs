using System.Globalization;
using RaftKv.Raft;
using RaftKv.Testing.Checkers;
using RaftKv.Testing.Histories;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>A client that moves money between accounts. <see cref="TransferSum"/> checks that their total never changes.</summary>
internal sealed class BankClient(KeyValueWorkload workload, StoreCallRecorder calls, string client)
{
    public const string AccountPrefix = "bank/";
    public const long TotalBalance = StoreActionGenerator.AccountCount * StoreActionGenerator.OpeningBalance;

    private const string AllAccounts = $"range {AccountPrefix} bank0";
    private const long RetryDelayMicros = 100_000;

    public async Task CreateAccountsAsync(SimulatedNode node)
    {
        string putStepsText = string.Join(" ; ", Enumerable.Range(0, StoreActionGenerator.AccountCount)
            .Select(i => FormattableString.Invariant($"put {AccountPrefix}{i} {StoreActionGenerator.OpeningBalance}")));
        while (await calls.CallAndRecordAsync(client, node, $"txn {AccountPrefix}0=- ? {putStepsText} :").ConfigureAwait(false) is null)
        {
            await workload.PauseAsync(RetryDelayMicros).ConfigureAwait(false);
            node = workload.NextMember(node);
        }
    }

    public async Task TransferAsync(SimulatedNode node, string from, string to, long amount)
    {
        StoreAnswer? readResponse = await calls.CallAndRecordAsync(client, node, AllAccounts).ConfigureAwait(false);
        if (readResponse is null || from == to)
            return;
        Dictionary<string, string> balances = new(StoreAnswer.Pairs(readResponse.Results[0]));
        if (balances.Count == 0 || ParseLong(balances[from]) < amount)
            return;
        string putStepsText = FormattableString.Invariant(
            $"put {from} {ParseLong(balances[from]) - amount} ; put {to} {ParseLong(balances[to]) + amount}");
        await calls.CallAndRecordAsync(client, node, $"txn {from}={balances[from]} {to}={balances[to]} ? {putStepsText} :").ConfigureAwait(false);
    }

    public Task AuditAsync(SimulatedNode node, SplittableRandom random) =>
        calls.CallAndRecordAsync(client, node, random.Chance(0.3) ? $"stale {AllAccounts}" : AllAccounts);

    private static long ParseLong(string word) => long.Parse(word, CultureInfo.InvariantCulture);
}
