using System.Text.Json.Serialization;
using RaftKv.Objects;

namespace TwoBuilds;

internal sealed class Till
{
    public int Payments { get; set; }

    public int Deposits { get; set; }
}

internal sealed record Pay : ICommand<Till, bool>
{
    public bool Apply(Till state) => ++state.Payments > 0 && Fees.Share(fee: 10, others: 0) > 0;
}

internal sealed record Deposit : ICommand<Till, bool>
{
    public bool Apply(Till state) => ++state.Deposits > 0;
}

[JsonSerializable(typeof(Till)), JsonSerializable(typeof(Pay)), JsonSerializable(typeof(Deposit))]
internal sealed partial class TillJson : JsonSerializerContext;
