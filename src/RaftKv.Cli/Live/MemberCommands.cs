using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Diagnostics;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv member</c> and <c>raftkv move-leader</c>: manage the members and the leadership of a running cluster.</summary>
internal static class MemberCommands
{
    public static Command Create(CommandOutputWriter output, ClusterConnectionOptions options) => new(
        "member", "list and change the members of a running cluster")
    {
        CreateListCommand(output, options),
        CreateAddCommand(output, options),
        CreateRemoveCommand(output, options),
        CreateReplaceCommand(output, options),
        CreateRoleChangeCommand(
            output, options, new("promote", "promote a learner to a voter"), MembershipAction.Promote, "votes once it has caught up"),
        CreateRoleChangeCommand(output, options, new("demote", "applications: demote a voter to a learner"), MembershipAction.Demote, "is a learner"),
        CreateChangeAddressCommand(output, options),
    };

    public static Command CreateMoveLeaderCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string> memberArg = MemberArgument();
        Command command = new("move-leader", "transfer leadership to another voter") { memberArg };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            ListedMember member = await ResolveMemberAsync(cluster, parsed.GetValue(memberArg)!, cancellationToken).ConfigureAwait(false);
            await cluster.MoveLeaderAsync(member, cancellationToken).ConfigureAwait(false);
            output.WriteJsonOrLines(format, ToJson(member), $"Member {member} leads.");
        });
    }

    private static Command CreateListCommand(CommandOutputWriter output, ClusterConnectionOptions options) =>
        options.AddOptionsAndAction(new Command("list", "list the members; works without a quorum"), async (cluster, _, format, cancellationToken) =>
        {
            IReadOnlyList<ListedMember> members = await cluster.ListMembersAsync(cancellationToken).ConfigureAwait(false);
            JsonObject[] rows = [.. members.OrderBy(member => member.Address, StringComparer.Ordinal).Select(ToJson)];
            if (format == "json")
                output.Write(format, new JsonObject { ["members"] = new JsonArray(rows) });
            else
                output.WriteTable(rows, ["address", "kind", "id", "name", "zone"]);
        });

    private static Command CreateAddCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> addressArgument, Option<long> idOption) = (AddressArgument(), NewMemberIdOption());
        Option<bool> learnerOption = new("--learner") { Description = "add it as a learner, which does not vote until it is promoted" };
        Command command = new("add", "add a member; start it afterward") { addressArgument, idOption, learnerOption };
        return options.AddOptionsAndAction(command, (cluster, parsed, format, cancellationToken) => AddAsync(
            output, cluster, format,
            new MembershipOrder
            {
                Action = parsed.GetValue(learnerOption) ? MembershipAction.AddLearner : MembershipAction.Add,
                Member = parsed.GetValue(idOption),
                Address = parsed.GetValue(addressArgument),
            },
            cancellationToken));
    }

    private static Command CreateRemoveCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> memberArg, Option<bool> yesOption) = (MemberArgument(), CommandOutputWriter.CreateYesOption());
        Option<bool> forceOption = new("--force") { Description = "applications: remove it even if the cluster would lose its quorum" };
        Command command = new("remove", "remove a member permanently") { memberArg, forceOption, yesOption };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            ListedMember member = await ResolveMemberAsync(cluster, parsed.GetValue(memberArg)!, cancellationToken).ConfigureAwait(false);
            output.RequireConfirmation(parsed.GetValue(yesOption), RemovalWarning(member));
            MembershipOrder change = new() { Action = MembershipAction.Remove, Member = member.Id, Force = parsed.GetValue(forceOption) };
            await cluster.ChangeMembersAsync(change, cancellationToken).ConfigureAwait(false);
            output.WriteJsonOrLines(format, ToJson(member), $"Member {member} was removed.");
        });
    }

    private static Command CreateReplaceCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> memberArg, Argument<string> addressArgument, Option<long> idOption, Option<bool> yesOption) =
            (MemberArgument(), AddressArgument(), NewMemberIdOption(), CommandOutputWriter.CreateYesOption());
        Command command = new("replace", "applications: replace a member with a new one, in one step")
        {
            memberArg,
            addressArgument,
            idOption,
            yesOption,
        };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            ListedMember member = await ResolveMemberAsync(cluster, parsed.GetValue(memberArg)!, cancellationToken).ConfigureAwait(false);
            output.RequireConfirmation(parsed.GetValue(yesOption), RemovalWarning(member));
            MembershipOrder change = new()
            {
                Action = MembershipAction.Replace,
                Replaced = member.Id,
                Member = parsed.GetValue(idOption),
                Address = parsed.GetValue(addressArgument),
            };
            await AddAsync(output, cluster, format, change, cancellationToken).ConfigureAwait(false);
        });
    }

    private static Command CreateChangeAddressCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> memberArg, Argument<string> addressArgument) = (MemberArgument(), AddressArgument());
        Command command = new("move", "change a member's address") { memberArg, addressArgument };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            ListedMember member = await ResolveMemberAsync(cluster, parsed.GetValue(memberArg)!, cancellationToken).ConfigureAwait(false);
            MembershipOrder change = new() { Action = MembershipAction.Move, Member = member.Id, Address = parsed.GetValue(addressArgument) };
            await cluster.ChangeMembersAsync(change, cancellationToken).ConfigureAwait(false);
            output.WriteJsonOrLines(
                format, ToJson(member with { Address = change.Address! }), $"Member {member.Name} now has the address {change.Address}.");
        });
    }

    private static Command CreateRoleChangeCommand(
        CommandOutputWriter output, ClusterConnectionOptions options, Command command, MembershipAction action, string successText)
    {
        Argument<string> memberArg = MemberArgument();
        command.Arguments.Add(memberArg);
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            ListedMember member = await ResolveMemberAsync(cluster, parsed.GetValue(memberArg)!, cancellationToken).ConfigureAwait(false);
            await cluster.ChangeMembersAsync(new() { Action = action, Member = member.Id }, cancellationToken).ConfigureAwait(false);
            output.WriteJsonOrLines(
                format, new JsonObject { ["id"] = member.Name, ["address"] = member.Address ?? "" }, $"Member {member} {successText}.");
        });
    }

    private static async Task AddAsync(
        CommandOutputWriter output, IClusterAdmin cluster, string format, MembershipOrder change, CancellationToken token)
    {
        (string id, string nextStep) = (await cluster.ChangeMembersAsync(change, token).ConfigureAwait(false))!.Value;
        JsonObject resultJson = new() { ["id"] = id, ["address"] = change.Address, ["next"] = nextStep };
        output.WriteJsonOrLines(format, resultJson, $"Member {id} at {change.Address} was added.", nextStep);
    }

    private static async Task<ListedMember> ResolveMemberAsync(IClusterAdmin cluster, string idOrName, CancellationToken cancellationToken)
    {
        IReadOnlyList<ListedMember> members = await cluster.ListMembersAsync(cancellationToken).ConfigureAwait(false);
        ListedMember[] matchingMembers = [.. members.Where(member => member.Name == idOrName)];
        if (matchingMembers.Length == 0 && idOrName.Length > 0)
            matchingMembers = [.. members.Where(member => member.ServerName == idOrName || (member.Address ?? "").Split(',').Contains(idOrName))];
        return matchingMembers switch
        {
            [var member] => member,
            [] => throw new IOException($"The cluster has no member '{idOrName}'. Its members are {string.Join(", ", members)}."),
            _ => throw new IOException(
                $"'{idOrName}' is ambiguous: it may be {string.Join(" or ", matchingMembers.AsEnumerable())}; specify the member's ID."),
        };
    }

    private static JsonObject ToJson(ListedMember member) =>
        new()
        {
            ["id"] = member.Name,
            ["name"] = member.ServerName,
            ["address"] = member.Address ?? "",
            ["kind"] = member.KindText,
            ["zone"] = member.Zone,
        };

    private static string RemovalWarning(ListedMember member) =>
        $"Member {member} will be removed permanently, and its data cannot be used afterward.";

    private static Argument<string> MemberArgument() => new("member") { Description = "the member's ID, its peer address, or a server's name" };

    private static Argument<string> AddressArgument() =>
        new("address") { Description = "the member's peer address: host:port, or a URL for a server" };

    private static Option<long> NewMemberIdOption() =>
        new("--id") { Description = "applications: the new member's NodeId, which must never have been used" };
}
