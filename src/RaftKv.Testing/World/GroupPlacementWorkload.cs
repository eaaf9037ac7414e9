using System.Globalization;
using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>Runs the scenario steps that create, move and delete groups beside the main one, in the same processes and on the same logs.</summary>
/// <remarks>
/// <code>
/// group create bits    create a group on the members in the bit mask
/// group move k         k selects one of the groups that exist; see <see cref="PlacedGroup"/> for the operations
/// group addback k, group reset k, group delete k, group share k
/// </code>
/// The fault tracker protects only the main group's data, so these steps need a scenario without damage and without changes of the main group.
/// </remarks>
internal sealed class GroupPlacementWorkload
{
    private const long PollIntervalMicros = 50_000;

    // Above the IDs of the ExtraRaftGroupWorkloads.
    private const long FirstGroupId = 100;

    private readonly SimulatedCluster _cluster;
    private readonly Action<NodeId> _restart;
    private readonly List<PlacedGroup> _groups = [];

    /// <param name="cluster">The cluster.</param>
    /// <param name="restart">Cuts a member's power, and starts it again.</param>
    public GroupPlacementWorkload(SimulatedCluster cluster, Action<NodeId> restart)
    {
        (_cluster, _restart) = (cluster, restart);
        Poll();
    }

    /// <summary>The first group that has yet to finish its operation, accept a write and converge after the healing, or null.</summary>
    public PlacedGroup? UnsettledGroup => _groups.Find(static group => !group.IsSettled);

    public static bool IsStep(string step) => step.StartsWith("group ", StringComparison.Ordinal);

    /// <exception cref="FormatException">The step is invalid.</exception>
    public void RunStep(string step)
    {
        if (step.Split(' ') is not [_, var verb, var numberText] || !int.TryParse(numberText, CultureInfo.InvariantCulture, out int number))
            throw new FormatException($"'{step}' is not a valid step for a group.");
        if (verb == "create")
            Create(number);
        else if (_groups.Count > 0)
            GetOperation(_groups[number % _groups.Count], verb)();
    }

    private Action GetOperation(PlacedGroup group, string verb) => verb switch
    {
        "move" => group.Move,
        "addback" => group.AddBack,
        "reset" => group.Reset,
        "delete" => group.Delete,
        "share" => () => group.ShareLog(_restart),
        _ => throw new FormatException($"'{verb}' is not a valid operation of a group."),
    };

    private void Create(int memberMask)
    {
        GroupId id = new(FirstGroupId + _groups.Count);
        NodeId[] members = [.. _cluster.Nodes.Select(static node => node.Id).Where(member => ((memberMask >> (int)(member.Value - 1)) & 1) != 0)];
        if (members.Length > 0)
            _groups.Add(new PlacedGroup(_cluster, id, members, new SplittableRandom(_cluster.Options.Seed).Fork($"group {id}")));
    }

    private void Poll()
    {
        _groups.ForEach(static group => group.Poll());
        _cluster.Events.ScheduleAfter(PollIntervalMicros, Poll);
    }
}
