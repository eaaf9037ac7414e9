using RaftKv.Objects;

namespace RaftKv.Released.Behavior;

internal static class ObjectScenarios
{
    public static async Task CommandsAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        ReplicatedObject<Bank> bank = test.Member.OpenObject<Bank, BankJson>("bank");
        await see.CallAsync("initial state", () => bank.QueryAsync(Bank.Describe));
        await see.CallAsync("command", () => bank.ExecuteAsync(new Transfer("reserve", "ada", 100)));
        await see.CallAsync("command that throws", () => bank.ExecuteAsync(new Transfer("ada", "bob", 101)));
        await see.CallAsync("state after the failure", () => bank.QueryAsync(Bank.Describe));
        await see.CallAsync("unregistered command", () => bank.ExecuteAsync(new Unregistered()));
        await see.CallAsync("query that throws", () => bank.QueryAsync(state => state.Accounts["nobody"]));
        await bank.SnapshotAsync();
        long[] balances = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => bank.ExecuteAsync(new Transfer("ada", "bob", 10)).AsTask()));
        see.Note("concurrent results", balances.Order());
        await see.CallAsync("follow", () => bank.FollowAsync(Bank.Describe).FirstAsync());
        see.Note("health", $"fault {Describe.Value(bank.Fault)}, warning {Describe.Value(bank.Warning)}");
        await see.Call("empty name", () => test.Member.OpenObject<Bank, BankJson>(""));

        bank.Dispose();
        await see.CallAsync("query after disposal", () => bank.QueryAsync(Bank.Describe));
        using ReplicatedObject<Bank> reopened = test.Member.OpenObject<Bank, BankJson>("bank");
        await see.CallAsync("reopened", () => reopened.QueryAsync(Bank.Describe));
    }

    private sealed record Unregistered : ICommand<Bank>
    {
        public void Apply(Bank state) => state.Accounts.Clear();
    }
}
